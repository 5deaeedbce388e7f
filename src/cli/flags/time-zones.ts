// The abbreviations that `date` prints, from the tz database. Zones without one print their offset.

/** Those with several offsets are used in several parts of the world. */
const ZONES: Readonly<Record<string, string>> = {
  'Z UT UTC GMT WET': '+00:00',
  'CET WEST WAT': '+01:00',
  'CEST EET CAT SAST': '+02:00',
  'EEST MSK EAT IDT': '+03:00',
  PKT: '+05:00',
  WIB: '+07:00',
  'AWST HKT WITA': '+08:00',
  'JST KST WIT': '+09:00',
  ACST: '+09:30',
  'AEST CHST': '+10:00',
  ACDT: '+10:30',
  AEDT: '+11:00',
  NZST: '+12:00',
  NZDT: '+13:00',
  NDT: '-02:30',
  ADT: '-03:00',
  NST: '-03:30',
  EDT: '-04:00',
  EST: '-05:00',
  MDT: '-06:00',
  'MST PDT': '-07:00',
  AKDT: '-08:00',
  'AKST HDT': '-09:00',
  HST: '-10:00',
  AST: '-04:00 +03:00',
  BST: '+01:00 +06:00',
  CDT: '-05:00 -04:00',
  CST: '-06:00 +08:00 -05:00',
  IST: '+05:30 +01:00 +02:00',
  PST: '-08:00 +08:00',
  SST: '-11:00 +08:00',
};

/** The offsets that an abbreviation can mean, as `+01:00`. There are none for an unknown one. */
export function offsetsOf(abbreviation: string): string[] {
  const name = abbreviation.toUpperCase();
  return Object.entries(ZONES).flatMap(([names, offsets]) =>
    names.split(' ').includes(name) ? offsets.split(' ') : [],
  );
}
