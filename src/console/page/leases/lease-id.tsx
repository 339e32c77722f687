import { CopyButton } from "../parts/copy-button.tsx";

/** Characters at the end of an id that are shown, because leases of one member begin alike. */
const SHORT_ID = 6;

export function LeaseId({ id }: { readonly id: string }) {
  return (
    <>
      <code title={id}>…{id.slice(-SHORT_ID)}</code>
      <CopyButton text={id} label={`Copy the ID ${id}`} />
    </>
  );
}
