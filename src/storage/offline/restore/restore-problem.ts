/** Reason why a snapshot cannot be restored. No files are left behind. */
export class RestoreProblem extends Error {
  override name = "RestoreProblem";
}
