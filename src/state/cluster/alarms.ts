/**
 * Keeps the active alarms, which are replicated. They are stored as in etcd: bucket `alarm`,
 * encoded AlarmMember as key, empty value.
 */
import { decodeAlarmMember, encodeAlarmMember, ProtoError, ProtoWriter } from "../../api/index.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Database } from "../../database/index.ts";

export interface Alarm {
  readonly memberId: bigint;
  /** AlarmType: 1 NOSPACE, 2 CORRUPT. */
  readonly type: number;
}

/** Called for each alarm that begins or ends, but not for those that were active at the start. */
export type AlarmListener = (alarm: Alarm, isActive: boolean) => void;

export class Alarms {
  readonly #database: Database;
  readonly #changed: AlarmListener;
  #active: Alarm[] = [];
  #latestType = 0;

  constructor(database: Database, changed: AlarmListener = () => {}) {
    this.#database = database;
    this.#changed = changed;
    this.#load();
  }

  /** Reads the alarms again after the stored state was replaced. */
  reload(): void {
    const before = this.#active;
    this.#load();
    for (const alarm of before) {
      if (this.#find(alarm.memberId, alarm.type) === undefined) this.#changed(alarm, false);
    }
    for (const alarm of this.#active) {
      const isKnown = before.some((each) => isSame(each, alarm));
      if (!isKnown) this.#changed(alarm, true);
    }
  }

  #load(): void {
    this.#active = [];
    this.#database.forEach("alarm", (key) => {
      try {
        const stored = decodeAlarmMember(key);
        this.#active.push({ memberId: stored.memberID, type: stored.alarm });
      } catch (error) {
        if (!(error instanceof ProtoError)) throw error;
      }
    });
    // The stored alarms do not tell which type came last, so the stricter one counts.
    this.#latestType = Math.max(0, ...this.#active.map(({ type }) => type));
  }

  /** Lists alarms of one type, or all of them for type 0. The order is the same on every member. */
  list(type = 0): Alarm[] {
    return this.#active
      .filter((alarm) => type === 0 || alarm.type === type)
      .sort((a, b) => a.type - b.type || Number(a.memberId - b.memberId));
  }

  isActive(type: number): boolean {
    for (const alarm of this.#active) if (alarm.type === type) return true;
    return false;
  }

  /**
   * Returns the type that was raised last, or 0 since any type was disarmed. Members of etcd 3.5
   * obey only this alarm.
   */
  latestType(): number {
    return this.#latestType;
  }

  activate(memberId: bigint, type: number): Alarm {
    const present = this.#find(memberId, type);
    if (present !== undefined) return present;
    if (!this.isActive(type)) this.#latestType = type;
    const alarm = { memberId, type };
    this.#active.push(alarm);
    this.#database.put("alarm", alarmKey(alarm), EMPTY_BYTES);
    this.#changed(alarm, true);
    return alarm;
  }

  /** Removes exactly this alarm. Returns undefined if it was not active. */
  deactivate(memberId: bigint, type: number): Alarm | undefined {
    const present = this.#find(memberId, type);
    if (present === undefined) return undefined;
    this.#active = this.#active.filter((alarm) => alarm !== present);
    if (!this.isActive(type)) this.#latestType = 0;
    this.#database.delete("alarm", alarmKey(present));
    this.#changed(present, false);
    return present;
  }

  #find(memberId: bigint, type: number): Alarm | undefined {
    return this.#active.find((alarm) => isSame(alarm, { memberId, type }));
  }
}

function isSame(a: Alarm, b: Alarm): boolean {
  return a.memberId === b.memberId && a.type === b.type;
}

function alarmKey(alarm: Alarm): Uint8Array {
  const writer = new ProtoWriter(24);
  encodeAlarmMember(writer, { memberID: alarm.memberId, alarm: alarm.type });
  return writer.finish();
}
