/**
 * Normalises outputs of two programs on two servers: removes versions, times, ports, lease ids and
 * log details.
 */

const BOX: Readonly<Record<string, string>> = {
  "─": "-",
  "│": "|",
};

export function normalOutput(text: string): string {
  const normal = normalLines(text);
  // The column width of this table depends on the response times.
  return normal.includes("| HEALTH |") ? normal.replace(/-+/g, "-").replace(/ +/g, " ") : normal;
}

/** Lines of the help text for commands that only cairn has. */
const OWN_COMMANDS =
  /^ {2}(?:config|copy|diff|doctor|export|history|import|migrate|move|quota|replace|search|top|undelete) .*\n/gm;

/** The reference may be a release of etcdctl that still prints the term twice (etcd#22207). */
const REPEATED_TERM = /(?<="RaftIndex" : .*\n)"RaftTerm" : .*\n/g;

/** Members are listed in the order of their ids, which are others in each cluster. */
function sortMembers(_line: string, members: string): string {
  return `ETCD_INITIAL_CLUSTER="${members.split(",").toSorted().join(",")}"`;
}

function normalLines(text: string): string {
  return text
    .replace(OWN_COMMANDS, "")
    .replace(REPEATED_TERM, "")
    .replace(/ETCD_INITIAL_CLUSTER="(.*)"/g, sortMembers)
    .split("\n")
    .map(normalLine)
    .join("\n")
    .replace(/[┌┬┐├┼┤└┴┘]/g, "+")
    .replace(/[─│]/g, (letter) => BOX[letter]!);
}

function normalLine(line: string): string {
  if (line.startsWith('{"level":')) return normalLogLine(line);
  return (
    line
      .replace(/\b3\.(?:5\.30|7\.\d+)\b/g, "VERSION")
      .replace(/ +VERSION /g, " VERSION ")
      .replace(/API version: 3\.[57]/, "API version: X.Y")
      .replace(/(127\.0\.0\.1|localhost):[0-9]{4,5}/g, "$1:PORT")
      // Ids, hexadecimal or decimal. One in sixteen starts with a zero and is therefore shorter.
      .replace(/\b[0-9a-f]{13,20}\b/g, "ID")
      .replace(/ +ID\b/g, " ID")
      .replace(/\b[0-9]+(?:\.[0-9]+)?(?:µs|ms|s)\b/g, "TIME")
      .replace(/ +TIME +/g, " TIME ")
      .replace(/\b[0-9.]+ (?:B|kB|MB)\b/g, "SIZE")
      // The real etcdctl 3.5 does not know this field, which servers have had since 3.6.
      .replace(/,"hash_revision":[0-9]+/, "")
      .replace(/"(dbSize|dbSizeInUse)":[0-9]+/g, '"$1":SIZE')
      .replace(/"(DBSize|DBSizeInUse)" : [0-9]+/, '"$1" : SIZE')
      .replace(/ +[0-9]+%/, " PERCENT")
      // A leader of cairn also notes the time in the log.
      .replace(/\b(raft(?:Applied)?Index" ?: ?)[0-9]+/gi, "$1INDEX")
      .replace(
        /((?:true|false)(?:,| [|│]) +[0-9]+(,| [|│])) +[0-9]+\2 +[0-9]+\2/,
        "$1 INDEX$2 INDEX$2",
      )
      // The help texts are worded differently.
      .replace(/^( +(?:-\w, )?--[\w-]+(?: [a-z0-9]+)?) {2,}.*$/, "$1")
      .replace(/^( {2}[a-z-]+)(?: {2,}\S| [A-Z]).*$/, "$1")
      // The remaining time of a ten-minute lease depends on the duration of the previous commands.
      .replace(/\b(ttl":|TTL" : )5[0-9]{2}\b/g, "$1LEFT")
  );
}

interface LogRecord {
  level: string;
  msg: string;
  attempt?: number;
  error?: string;
  path?: string;
  "environment-variable"?: string;
}

/** Keeps the parts of a log line that scripts may depend on. */
function normalLogLine(line: string): string {
  const record = JSON.parse(line) as LogRecord;
  const { level, msg, attempt, error, path } = record;
  const shown = { level, msg, attempt, error, path, variable: record["environment-variable"] };
  return (
    JSON.stringify(shown)
      .replace(/127\.0\.0\.1:[0-9]{4,5}/g, "127.0.0.1:PORT")
      // The details of the last connection attempt depend on the load of the machine.
      .replace(/(code = DeadlineExceeded desc = ).*"\}$/, '$1DETAILS"}')
  );
}
