import { CopyButton } from "../parts/copy-button.tsx";
import { addressOf } from "../state/address.ts";

/** Characters at the end of an id that are shown, because leases of one member begin alike. */
const SHORT_ID = 6;

export function LeaseId({ id }: { readonly id: string }) {
  return (
    <>
      <a href={addressOf("leases", { lease: id })}>
        <code title={id}>…{id.slice(-SHORT_ID)}</code>
      </a>
      <CopyButton text={id} label={`Copy the ID ${id}`} />
    </>
  );
}
