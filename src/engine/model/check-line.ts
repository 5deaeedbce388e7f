/** The result of one check. If `ok` is null, the check could not be made and `detail` gives the reason. */
export interface CheckLine {
  name: string;
  ok: boolean | null;
  detail: string;
  /** Set if a required check could not be made. The overall result is then not reported as a success. */
  isUnread?: true;
}
