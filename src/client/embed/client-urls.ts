/** Chooses the addresses of a member that `startMember` runs. */

export interface ClientUrls {
  /** Value of the flag `listen-client-urls`. */
  readonly listened: string;
  /** URL at which this program reaches one of those listeners. */
  readonly url: string;
}

/** `port` is the setting or a free port. It is used if there is no flag, and in place of the flag's first port 0. */
export function clientUrlsOf(flag: string | undefined, port: number): ClientUrls {
  const usual = `http://127.0.0.1:${port}`;
  const listened = flag?.replace(/(?<=https?:[^,]*):0(?=,|$)/, `:${port}`) ?? usual;
  const urls = listened
    .split(",")
    .map((each) => each.trim().replace(/\/\/(?:0\.0\.0\.0|\[::\])?:/, "//127.0.0.1:"));
  const plain = urls.filter((each) => each.startsWith("http:"));
  const url = plain.find((each) => each.endsWith(`:${port}`)) ?? plain[0] ?? urls[0];
  return { listened, url: url || usual };
}
