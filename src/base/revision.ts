/** The state of a watched directory. */
export interface Revision {
  id: string
  /** If known: the files and directories that were added, changed or removed since the previous revision. */
  changed?: string[] | undefined
}

/** The id of a directory that does not exist. Unlike the others, it may recur. */
export const MISSING_REVISION = 'missing'
