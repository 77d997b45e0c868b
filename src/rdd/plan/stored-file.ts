/** Files as plans name them. */

export interface StoredBlock {
  blockId: string
  bytes: number
  /** Where these bytes begin in a block that several files share. @default 0 */
  offset?: number
}

/** One version of a file, as its blocks. */
export interface StoredFile {
  path: string
  fileId: string
  blocks: StoredBlock[]
}

/** Bytes [start, end) of a file of the node. */
export interface FileRange {
  /** Index in the node's files. */
  file: number
  start: number
  end: number
}
