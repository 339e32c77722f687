/**
 * Reason why a repair stops, with a message for the operator. Every doubtful case ends in this
 * error.
 */
export class RepairProblem extends Error {
  override name = "RepairProblem";
  /** Advice on how to solve the problem, or null. */
  readonly remedy: string | null;

  constructor(message: string, remedy: string | null = null) {
    super(message);
    this.remedy = remedy;
  }
}
