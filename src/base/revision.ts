/** The state of a watched directory. */
export interface Revision {
  id: string
  /** If known: the files and directories that were added, changed or removed since the previous revision. */
  changed?: string[] | undefined
}
