/** Number of pieces that are joined together. */
const PIECES_MAX = 512;

/**
 * Builds a long text from many short pieces. With `+=`, the runtime would keep an object for each
 * piece and flatten millions of them at once when the text is first read.
 */
export class TextBuilder {
  length = 0;
  #joined = "";
  #pieces: string[] = [];

  append(piece: string): void {
    this.length += piece.length;
    if (this.#pieces.push(piece) < PIECES_MAX) return;
    this.#joined += this.#pieces.join("");
    this.#pieces = [];
  }

  text(): string {
    return this.#joined + this.#pieces.join("");
  }
}
