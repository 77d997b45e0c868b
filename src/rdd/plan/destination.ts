/**
 * Which columns of an RDD a write stores unchanged, under their own names:
 * - `name`: all
 * - `insert`: all, unless none has the name of a column of the table
 * - `merge`: likewise, but further ones are dropped if the rows have all columns of the table
 * - a list: those with these folded names, which is none for a query that may compute with them
 */
export type StoredColumns = 'name' | 'insert' | 'merge' | readonly string[]

/** The result table of a loop of `newRows`, for the RDDs that a write to it reads. */
export interface Destination {
  path: string
  match: StoredColumns
  mergesSchema: boolean
  /** The option of a save, which may create the table. */
  partitionBy?: readonly string[] | undefined
  /** Receives the errors of the rows that were left out. The action throws the first once it has stored the others. */
  errors: Error[]
}

/** Undefined unless a loop fills the table. */
export function destinationOf(
  path: string,
  fences: ReadonlyMap<string, unknown>,
  how: Omit<Destination, 'path'>,
): Destination | undefined {
  return fences.has(path) ? { ...how, path } : undefined
}

/** The options of an action, for an RDD that is saved as it is. */
export function storingAllColumns<Options extends { destination?: Destination | undefined }>(
  options: Options,
): Options {
  const { destination } = options
  return destination?.match.length === 0
    ? { ...options, destination: { ...destination, match: 'name' } }
    : options
}
