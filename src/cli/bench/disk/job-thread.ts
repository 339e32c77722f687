/** Entry point of the thread of a job. It answers each order with a result, or with the text of an error. */
import { BunDisk } from "../../../io/bun/index.ts";
import { type JobOrder, type JobResult, runJob } from "./run-job.ts";
import { diskFailureText } from "./scratch-files.ts";

declare const self: Worker;

function answer(order: JobOrder): JobResult | string {
  try {
    const file = new BunDisk().open(order.path);
    try {
      return runJob(file, order);
    } finally {
      file.close();
    }
  } catch (error) {
    return diskFailureText(error);
  }
}

self.onmessage = ({ data }) => self.postMessage(answer(data));
// This says that the thread is ready.
self.postMessage(null);
