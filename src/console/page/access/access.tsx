/** Shows users, and the keys that they may read and write. */

import type { AccessOverview } from "../../../api/answers/index.ts";
import { Command } from "../parts/command.tsx";
import { NameText } from "../parts/key-link.tsx";
import { Filter, List } from "../parts/paged-list.tsx";
import { accessText, permissionText, Reach } from "../parts/reach.tsx";
import { Shown } from "../parts/states.tsx";
import type { Column } from "../parts/table.tsx";
import { refine, useAddress } from "../state/address.ts";
import { overlaps, type Span, spanOfName } from "../state/key-ranges.ts";
import { getJson } from "../state/requests.ts";
import { useSeparators } from "../state/separators.ts";
import { useData } from "../state/use-data.ts";

type User = AccessOverview["users"][number];
type Role = AccessOverview["roles"][number];

const EVERY_MS = 10_000;

export function Access() {
  const read = (signal: AbortSignal) => getJson<AccessOverview>("/access", signal);
  const access = useData("access", read, EVERY_MS);
  const { key = "" } = useAddress().fields;
  const isPrefix = [...useSeparators()].some((separator) => key.endsWith(separator));
  return (
    <div class="page">
      <div class="bar">
        <h1>Users and roles</h1>
        <Filter
          label="Who can reach this key?"
          value={key}
          onChange={(key) => refine({ key, "users-from": undefined, "roles-from": undefined })}
        />
      </div>
      {key !== "" && access.data !== undefined && (
        <p role="status">
          {access.data.isEnabled ? "These users and roles" : "Anyone"} can reach{" "}
          {isPrefix ? "at least one key under" : "the key"} <NameText name={key} />.
          {!access.data.isEnabled &&
            " Once authentication is enabled, only these users and roles can."}
        </p>
      )}
      <Shown of={access} name="users and roles">
        {(state) => (
          <State
            state={key === "" ? state : reaching(state, spanOfName(key, isPrefix))}
            isNarrowed={key !== ""}
          />
        )}
      </Shown>
    </div>
  );
}

/** Keeps only the permissions that cover a part of a span, and the roles and users that have one. */
function reaching(state: AccessOverview, span: Span): AccessOverview {
  const roles = state.roles
    .map((role) => ({
      ...role,
      permissions: role.permissions.filter((each) => overlaps(each, span)),
    }))
    .filter(({ name, permissions }) => name === "root" || permissions.length > 0);
  // The role root needs no definition.
  const names = new Set(["root", ...roles.map(({ name }) => name)]);
  const users = state.users
    .map((user) => ({ ...user, roles: user.roles.filter((name) => names.has(name)) }))
    .filter((user) => user.roles.length > 0);
  return { ...state, users, roles };
}

interface StateProps {
  readonly state: AccessOverview;
  readonly isNarrowed: boolean;
}

function State({ state: { isEnabled, users, roles }, isNarrowed }: StateProps) {
  const accessOf = (user: User): string => {
    const own = roles.filter(({ name }) => user.roles.includes(name));
    const permissions = own.flatMap((role) => role.permissions);
    const has = (kind: "read" | "write") =>
      user.roles.includes("root") || permissions.some((each) => each[kind]);
    return accessText({ read: has("read"), write: has("write") });
  };
  return (
    <>
      <p>
        {isEnabled
          ? "Authentication is enabled: every request requires a user."
          : "Authentication is disabled: anyone who can reach this member can read and write all keys."}
      </p>
      {!isEnabled && (
        <>
          <Command purpose="To enable it, add the user root:" text="cairn ctl user add root" />
          <Command purpose="Then turn it on:" text="cairn ctl auth enable" />
        </>
      )}
      <List
        title="Users"
        noun="user"
        field="users"
        rows={users}
        columns={isNarrowed ? [...USER_COLUMNS, { name: "May", cell: accessOf }] : USER_COLUMNS}
        textOf={({ name, roles }) => [name, ...roles].join(" ")}
        empty={isNarrowed ? "No user has a role that covers this key." : "There are no users."}
      />
      <List
        title="Roles"
        noun="role"
        field="roles"
        rows={roles}
        columns={ROLE_COLUMNS}
        textOf={({ name, permissions }) => [name, ...permissions.map(permissionText)].join(" ")}
        empty={isNarrowed ? "No role covers this key." : "There are no roles."}
      />
    </>
  );
}

const USER_COLUMNS: readonly Column<User>[] = [
  { name: "User", cell: ({ name }) => <bdi>{name}</bdi> },
  {
    name: "Roles",
    isWide: true,
    cell: ({ roles }) => roles.join(", ") || <span class="note">none</span>,
  },
];

const ROLE_COLUMNS: readonly Column<Role>[] = [
  { name: "Role", cell: ({ name }) => <bdi>{name}</bdi> },
  { name: "Permissions", cell: (role) => <Permissions role={role} /> },
];

function Permissions({ role: { name, permissions } }: { readonly role: Role }) {
  if (name === "root") return <>full access</>;
  if (permissions.length === 0) return <span class="note">none</span>;
  return (
    <ul class="plain">
      {permissions.map((permission, index) => (
        <li key={index}>
          <Reach permission={permission} />
        </li>
      ))}
    </ul>
  );
}
