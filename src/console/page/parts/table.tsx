import type { Child } from "hono/jsx/dom";

export interface Column<Row> {
  readonly name: string;
  readonly cell: (row: Row) => Child;
  readonly isNumber?: boolean;
  /** True for the column that takes the remaining width. */
  readonly isWide?: boolean;
  /** True for a column that small screens omit. */
  readonly isMinor?: boolean;
}

interface TableProps<Row> {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  /** Text instead of a table without rows. */
  readonly empty: string;
}

/** Shows all of its rows. Lists that can be long go through paged-list.tsx. */
export function Table<Row>({ rows, columns, empty }: TableProps<Row>) {
  const line = (row: Row, index: number) => (
    <tr key={index}>
      {columns.map(({ name, cell, ...kind }) => (
        <td key={name} class={classOf(kind)}>
          {cell(row)}
        </td>
      ))}
    </tr>
  );
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <table>
      <thead>
        <tr>
          {columns.map(({ name, ...kind }) => (
            <th key={name} class={classOf(kind)}>
              {name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{rows.map(line)}</tbody>
    </table>
  );
}

function classOf({ isNumber, isWide, isMinor }: Partial<Column<never>>): string {
  return [isNumber && "number", isWide && "wide", isMinor && "minor"].filter(Boolean).join(" ");
}
