import type { DecodedValue } from "../../../api/answers/index.ts";
import { keyAddress } from "../parts/key-link.tsx";
import { addressOf } from "../state/address.ts";
import type { KeyName } from "../state/key-name.ts";
import { countText, exactTime, expiryText } from "../text/format.ts";
import { KeySize } from "./key-size.tsx";

interface FactsProps {
  readonly name: KeyName;
  readonly value: DecodedValue;
  /** True if the address names a revision. */
  readonly isPast: boolean;
}

/** Shows the numbers of a key in one line. */
export function Facts({ name, value, isPast }: FactsProps) {
  const { revision, created, version, lease, expiresAt, bytes } = value;
  return (
    <p class="line-of-facts">
      <span>revision {countText(revision)}</span>
      <span>version {countText(version)}</span>
      <span>created at revision {countText(created)}</span>
      <KeySize name={name} valueBytes={bytes} />
      {expiresAt !== undefined && (
        <span>
          {isPast ? `had the deadline ${exactTime(new Date(expiresAt))}` : expiryText(value)}
        </span>
      )}
      {lease !== undefined && (
        <span>
          attached to lease <a href={addressOf("leases", { lease })}>{lease}</a>
        </span>
      )}
      {isPast && <a href={keyAddress(name)}>Show latest</a>}
    </p>
  );
}
