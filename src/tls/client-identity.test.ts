import { expect, test } from "bun:test";
import { clientIdentity } from "./client-identity.ts";
import { fakeCertificate, fakeSocket } from "./testing/fake-certificates.ts";

test("only a verified certificate names its client, whatever the runtime's handle provides", () => {
  const certificate = fakeCertificate("ann", "01");
  for (const _handle of [null, {}, { getPeerX509Certificate: () => certificate }]) {
    const identify = (authorized) =>
      clientIdentity(fakeSocket(certificate, { _handle, authorized }));
    expect(identify(true)).toEqual({ peerName: "ann", isVerified: true });
    expect(identify(false)).toEqual({ peerName: "", isVerified: false });
  }
});
