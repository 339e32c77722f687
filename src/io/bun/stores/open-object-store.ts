/** Opens the object store at an address: `file:///directory` or `s3://bucket/prefix`. */
import type { StoreBackend } from "../../object-store.ts";
import { awsSettings } from "./aws-settings.ts";
import { DirectoryStore } from "./directory-store.ts";
import { S3Store } from "./s3-store.ts";

/** Returns a text that says what is wrong with the address. `endpoint` may be empty. */
export function openObjectStore(address: string, endpoint: string): StoreBackend | string {
  const directory = /^file:\/\/(\/.*)$/.exec(address)?.[1];
  if (directory !== undefined) return new DirectoryStore(directory.replace(/(?<=.)\/+$/, ""));
  const [, bucket, path = ""] = /^s3:\/\/([A-Za-z0-9][\w.-]{2,62})(?:\/(.*))?$/.exec(address) ?? [];
  if (bucket === undefined) {
    return `${address} is neither file:///directory nor s3://bucket/prefix`;
  }
  const name = path.replace(/^\/+|\/+$/g, "");
  return new S3Store({
    bucket,
    prefix: name === "" ? "" : `${name}/`,
    settings: () => {
      const found = awsSettings(process.env);
      return typeof found === "string" || endpoint === "" ? found : { ...found, endpoint };
    },
  });
}
