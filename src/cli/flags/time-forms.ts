// Takes a written time apart. `Date.parse` is not given the text, because it guesses at what is missing.

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

const WEEKDAY = `(?:(?<weekday>${WEEKDAYS.join('|')}),? )?`;
const MONTH = `(?<month>${MONTHS.join('|')})`;
const DAY = String.raw`(?<day>\d\d?)`;
const YEAR = String.raw`(?<year>\d{4})`;
const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?(?: (?<half>[ap]m))?`;
/** Go prints it twice for a zone without a name. */
const OFFSET = String.raw`(?<zoneHours>[+-]\d\d)(?::?(?<zoneMinutes>\d\d))?(?: \k<zoneHours>\k<zoneMinutes>?)?`;
const ZONE = `(?: ?${OFFSET})?(?: ?(?<zoneName>[a-z]{1,5}))?`;

const FORMS = [
  // RFC 3339, the logs of the servers, systemd, Go with its monotonic reading, and the tool's screens.
  String.raw`${WEEKDAY}${YEAR}[-/](?<month>\d\d)[-/](?<day>\d\d)(?:T| | at )${CLOCK}${ZONE}(?: m=[+-][\d.]+)?`,
  // The names of backups.
  String.raw`${YEAR}-?(?<month>\d\d)-?(?<day>\d\d)T(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)(?<fraction>\d{3})?${ZONE}`,
  // `date`, in the order of the C and American locales and in the British one.
  `${WEEKDAY}${MONTH} ${DAY} ${CLOCK}${ZONE} ${YEAR}`,
  `${WEEKDAY}${DAY} ${MONTH} ${CLOCK}${ZONE} ${YEAR}`,
  // `date -R`, and the headers of HTTP.
  `${WEEKDAY}${DAY} ${MONTH} ${YEAR} ${CLOCK}${ZONE}`,
].map((form) => new RegExp(`^${form}$`, 'i'));

export interface WrittenTime {
  /** As `2026-03-14T09:30:00`, with the milliseconds if a fraction was written. */
  readonly local: string;
  /** False for 30 February, for 25:00, and for a weekday that is not that of the date. */
  readonly exists: boolean;
  /** As `+01:00`. */
  readonly offset: string | undefined;
  readonly zoneName: string | undefined;
}

/** Returns null if the text has none of the forms. */
export function readWrittenTime(text: string): WrittenTime | null {
  const spaced = text.trim().replaceAll(/\s+/g, ' ');
  const parts = FORMS.map((form) => form.exec(spaced)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) return null;
  const { weekday, year, month = '', day, hour, minute, second = '00', fraction, half } = parts;
  const two = (count: number): string => String(count).padStart(2, '0');
  const date = `${year}-${two(MONTHS.indexOf(month.toLowerCase()) + 1 || Number(month))}-${two(Number(day))}`;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0);
  const ms = fraction === undefined ? '' : `.${fraction.padEnd(3, '0').slice(0, 3)}`;
  const local = `${date}T${two(hours)}:${minute}:${second}${ms}`;
  const midnight = new Date(`${date}T00:00Z`);
  const exists =
    !Number.isNaN(Date.parse(`${local}Z`)) &&
    midnight.getUTCDate() === Number(day) &&
    (half === undefined || Number(hour) <= 12) &&
    (weekday === undefined || WEEKDAYS[midnight.getUTCDay()] === weekday.toLowerCase());
  const { zoneHours, zoneMinutes = '00', zoneName } = parts;
  return { local, exists, offset: zoneHours && `${zoneHours}:${zoneMinutes}`, zoneName };
}
