import type { WireError } from '../../base/errors.ts'

/** What a loop of `newRows` and its tasks exchange, to keep the results that its table would refuse out of a save. */

/** A result that breaks these rules is *odd*. They travel as JSON. */
export interface ResultRules {
  /** The columns of the loop's key. */
  key: readonly string[]
  /** The columns whose types are not inferred. */
  types: Readonly<Record<string, string>>
  /** Those of them that the program has named. */
  declared: readonly string[]
  /** The option `nested` of the save. */
  nested: boolean
  /** These three are as in `Inference`. */
  fallsBackToJson?: boolean | undefined
  jsonColumns?: readonly string[] | undefined
  temporal?: boolean
  /** `types` has all columns that a row may have. */
  isClosed: boolean
  /** The lower-case names of the columns whose values name the table's folders. */
  partitionBy: readonly string[]
  /** Names that differ only in case from those that other results have. */
  misspelt: readonly string[]
  /** Columns that are JSON only because they have objects. A value that would get quotes in them is odd. */
  unquoted: readonly string[]
  /** Text columns of the table whose numbers and booleans become texts, so that they can stand beside texts. */
  asText: readonly string[]
  /** The JSON of the table, which only SQL interprets. Absent if nothing has to fit a table. */
  table?: string | undefined
}

/** A result as a save buffers it, with the type that each column would have if it were the only row. */
export interface TypedResult {
  row: Record<string, unknown>
  types: Readonly<Record<string, string>>
}

/** For each result, why its table would refuse it, or undefined. */
export type TableCheck = (results: readonly TypedResult[]) => Promise<(string | undefined)[]>

/** The results of one call, or one row. They are stored together or not at all. */
export interface ResultGroup {
  /** Empty if one of them is odd. */
  rows: Record<string, unknown>[]
  /** The text of the key, if it is known. */
  key: string | undefined
  /** Why a row is odd. */
  fault?: string | undefined
  /** What it takes to go on with the call, if its result turns out to be odd later. */
  call?: { input: unknown; tries: number } | undefined
}

/** The keys of sound rows that lack the key of their call, by that key. Either may be unknown. */
export type Strays = Map<string | undefined, string | undefined>

/** The last element of each partition of result groups. */
export interface ResultSummary<Schema, Kind> {
  /** That of the sound rows. */
  schema: Schema
  /** By column and type: how many of them have it. */
  tallies: Map<string, Map<string, { kind: Kind; count: number }>>
  /** The odd groups, except those that can be called again. Only the first few have their `fault`. */
  odd: Pick<ResultGroup, 'key' | 'fault'>[]
  /** The number of those that can. */
  repeatable: number
  strays?: Strays
  /** The error that has ended the calls before the last row. */
  stop: WireError | undefined
}

/** An error names this many odd results. */
export const FAULTS_SHOWN_MAX = 3
