import { chooseSeparators, SEPARATOR_CHOICES, useSeparators } from "../state/separators.ts";

export function SeparatorChoice() {
  const separators = useSeparators();
  return (
    <label class="separator">
      Separator
      <select
        onChange={(event: Event) => chooseSeparators((event.target as HTMLSelectElement).value)}
      >
        {SEPARATOR_CHOICES.map((choice) => (
          <option key={choice} value={choice} selected={choice === separators}>
            {[...choice].join(" and ")}
          </option>
        ))}
      </select>
    </label>
  );
}
