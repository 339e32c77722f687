/** Returns the endpoint in a member's variables, unless they belong to another bucket. */
export function memberEndpoint(
  archive: string,
  environment: Readonly<Record<string, string | undefined>>,
): string {
  const { ETCD_ARCHIVE, ETCD_ARCHIVE_ENDPOINT = "" } = environment;
  return bucketOf(ETCD_ARCHIVE || archive) === bucketOf(archive) ? ETCD_ARCHIVE_ENDPOINT : "";
}

function bucketOf(archive: string): string {
  return archive.split(/[/?]/, 3).join("/");
}
