const isoTime = /^(\d{4}-\d\d-\d\d)(?: (\d\d:\d\d:\d\d)(\.\d+)?(?:([+-])(\d\d)(?::(\d\d))?(?::(\d\d))?)?)?$/;

/**
 * Converts a date or timestamp in PostgreSQL's ISO style to Unix seconds. A value without a zone
 * is read as UTC. The result is null for infinity and for years outside 1 to 9999.
 */
export function parseTime(text: string | null | undefined): number | null {
  const match = isoTime.exec(text ?? "");
  if (!match) return null;
  const [, date, clock = "00:00:00", fraction = 0, sign, hours = 0, minutes = 0, seconds = 0] = match;
  const offset = (sign === "-" ? -1 : 1) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
  const time = Date.parse(`${date}T${clock}Z`) / 1000 + Number(fraction) - offset;
  return Number.isFinite(time) ? time : null;
}

/** Formats Unix seconds in UTC, with milliseconds only if there are any. */
export function formatTime(seconds: number): string {
  const date = new Date(Math.round(seconds * 1000));
  if (Number.isNaN(date.getTime())) return String(seconds);
  return date
    .toISOString()
    .replace("T", " ")
    .replace(/(\.000)?Z$/, "");
}

/** Formats a timestamp from the server in UTC and in whole seconds. NULL and infinity become a dash. */
export function formatTimestamp(text: string | null): string {
  const seconds = parseTime(text);
  return seconds === null ? "–" : formatTime(Math.floor(seconds));
}
