/** The line that a profile needs after a change, in place of the one with the same key. */
export interface ProfileLine {
  /** The name of the profile. */
  name: string;
  file: string;
  line: string;
}
