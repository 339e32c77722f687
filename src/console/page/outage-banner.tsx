import { Icon } from "./parts/icon.tsx";
import { useConnection, useOutage } from "./state/status.ts";

/** Shows an outage above a view. If the member is unreachable, it links to the other members. */
export function OutageBanner() {
  const outage = useOutage();
  const { status, state } = useConnection();
  if (outage === null) return null;
  const others = state === "unreachable" ? (status?.otherMembers ?? []) : [];
  const links = others
    .filter(({ endpoint }) => /^https?:\/\//.test(endpoint))
    .sort((a, b) => a.name.localeCompare(b.name));
  return (
    <div class="outage" role="alert">
      <Icon name="warning" />
      <p>
        <strong>{outage.consequence}</strong> {outage.cause}
        {links.length > 0 && " Other members:"}
        {links.map(({ name, endpoint }) => (
          <a
            key={endpoint}
            class="other"
            href={`${endpoint}/console`}
            target="_blank"
            rel="noreferrer"
          >
            {name}
          </a>
        ))}
      </p>
    </div>
  );
}
