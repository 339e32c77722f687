/**
 * Assembles responses with events: a small head with header and watch id, followed by event fields
 * that the hub has encoded once for all watchers. Watchers with the same id and the same events
 * share the whole message. This is common, because many clients watch one key on a stream of their
 * own. Large responses are not assembled, but sent as lists of pieces.
 */
import { encodeResponseHeader, ProtoWriter, type ResponseHeaderInit } from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import type { EventSelection, WatchId } from "../../mvcc/watch/index.ts";
import { FragmentPacker } from "./fragment-packer.ts";

/**
 * Most whole messages cached for each selection of events. Messages for further ids are assembled
 * each time.
 */
const SHARED_MESSAGES_MAX = 64;

/** Units of the budget for copying or queueing one piece of a message, apart from its bytes. */
export const PIECE_UNITS = 1 / 16;

const HEADER_TAG = 10;
const WATCH_ID_TAG = 16;

/** Messages that watchers with the same selection share under one header. */
class SharedMessages {
  readonly revision: number;
  /** The encoded header field. */
  readonly header: Uint8Array;
  readonly messages = new Map<WatchId, Uint8Array>();

  constructor(revision: number, header: Uint8Array) {
    this.revision = revision;
    this.header = header;
  }
}

export class WatchResponseEncoder {
  readonly #header: (revision: number) => ResponseHeaderInit;
  readonly #head = new ProtoWriter(64);

  constructor(header: (revision: number) => ResponseHeaderInit) {
    this.#header = header;
  }

  /** Returns all events in one message. */
  whole(watchId: WatchId, events: EventSelection, revision: number): Uint8Array {
    const shared = this.#shared(events, revision);
    const known = shared.messages.get(watchId);
    if (known !== undefined) return known;
    this.#writeHead(shared.header, watchId);
    const message = this.#join(events);
    if (shared.messages.size < SHARED_MESSAGES_MAX) {
      shared.messages.set(watchId, message);
      events.noteShared(message.length);
    }
    return message;
  }

  /** Returns the pieces of one message, or of several fragments if it would reach `bytesMax`. */
  pieces(
    watchId: WatchId,
    events: EventSelection,
    revision: number,
    bytesMax: number,
  ): Uint8Array[][] {
    const head = this.head(watchId, revision);
    if (head.length + events.byteCount < bytesMax) return [[head, ...events.fields]];
    const packer = new FragmentPacker(head, bytesMax);
    const messages: Uint8Array[][] = [];
    for (const field of events.fields) packer.add(field, messages);
    messages.push(packer.finish());
    return messages;
  }

  /** Returns the fields with which a response starts: the header and the watch id. */
  head(watchId: WatchId, revision: number): Uint8Array {
    this.#writeHead(this.#encodeHeader(revision), watchId);
    return this.#head.finish();
  }

  #shared(events: EventSelection, revision: number): SharedMessages {
    const known = events.shared;
    if (known instanceof SharedMessages && known.revision === revision) return known;
    const shared = new SharedMessages(revision, this.#encodeHeader(revision));
    events.shared = shared;
    return shared;
  }

  #encodeHeader(revision: number): Uint8Array {
    const head = this.#head;
    head.reset();
    head.varint32(HEADER_TAG);
    const at = head.beginNested();
    encodeResponseHeader(head, this.#header(revision));
    head.endNested(at);
    return head.finish();
  }

  /** Writes header and id into the scratch writer. */
  #writeHead(header: Uint8Array, watchId: WatchId): void {
    const head = this.#head;
    head.reset();
    head.raw(header);
    if (watchId !== 0) {
      head.varint32(WATCH_ID_TAG);
      head.exactInt64(watchId);
    }
  }

  #join({ fields, byteCount }: EventSelection): Uint8Array {
    const headBytes = this.#head.position;
    const message = new Uint8Array(headBytes + byteCount);
    const head = this.#head.bytes;
    for (let i = 0; i < headBytes; i++) message[i] = head[i]!;
    let at = headBytes;
    for (const field of fields) {
      message.set(field, at);
      at += field.length;
    }
    budget.spend(fields.length * PIECE_UNITS);
    return message;
  }
}
