import { z } from 'zod'
import { bytes, closureRef, count, text } from './fields.ts'

/** The parts of a plan that describe stored files and SQL fragments. Public types are interfaces, for their documentation. */

/** A column of a table or of a query's result. */
export interface Column {
  /** The name of the column. */
  name: string
  /** Its SQL type as DuckDB spells it, such as `DECIMAL(15,2)`. */
  type: string
}

/** How SQL values are converted to JavaScript values. */
export interface RowOptions {
  /**
   * The type of integers with more than 32 bits. With `'number'`, a value beyond 2^53 fails the query.
   * @default 'bigint'
   */
  integers?: 'bigint' | 'number'
  /**
   * The type of decimals. With `'number'`, a value that would lose a digit fails the query; `'string'` preserves all
   * digits.
   * @default 'number'
   */
  decimals?: 'number' | 'string'
  /**
   * The type of dates and timestamps. `'date'` gives a Date, rounded down to the millisecond; `'string'` gives DuckDB's
   * text, with all digits of the SQL type. Without the option, they are Dates that carry their further digits to a save.
   */
  dates?: 'date' | 'string'
  /** Returns every value that is not null as DuckDB's text for it. @default false */
  asText?: boolean
}

const texts = z.array(text)
const columns: z.ZodType<Column[]> = z.array(z.object({ name: text, type: text }))

/** `offset` is where these bytes begin in a block that several files share; 0 if absent. */
export const storedBlock = z.object({ blockId: text, bytes: count, offset: count.exactOptional() })
/** One version of a file, as its blocks. */
export const storedFile = z.object({ path: text, fileId: text, blocks: z.array(storedBlock) })
/** Bytes [start, end) of a file. `file` is an index in the node's files. */
export const fileRange = z.object({ file: count, start: count, end: count })

/** How tasks check the values of a column, or those nested in it. */
export const valueCheck = z.object({
  column: text,
  /** Steps into the column: '.name' for a field, '[]' for the elements of a list, '{}' for the values of a map. */
  path: texts,
  /**
   * - parsed: read as text, and converted to `type` if that changes nothing
   * - empty: the sample had no value, so it stays text of `type`
   * - double: a JSON number, of which the sample had none beyond 2^53
   * - widened: stored as `type`, whose values the table's type may not hold
   */
  kind: z.enum(['parsed', 'empty', 'double', 'widened']),
  type: text,
  /** The strptime format of dates that are not ISO 8601. */
  format: text.exactOptional(),
  /** The separators of numbers that are not written as in SQL. An empty string means none. */
  marks: z.object({ decimal: text, thousands: text }).exactOptional(),
  /** The planner has warned that long fractions are rounded. */
  mayRound: z.boolean().exactOptional(),
  /** The sample's timestamps have no zone, so one with `Z` fits only a query in UTC. */
  isWallClock: z.boolean().exactOptional(),
  /** A time with nanoseconds does not fit a type of microseconds. @default it is suspect */
  refusesNanoseconds: z.boolean().exactOptional(),
  /** The user has declared `type`, so 007 fits an integer. */
  isDeclared: z.boolean().exactOptional(),
})

/** The version of a Delta table that a plan reads. */
export const tableVersion = z.object({
  path: text,
  /** Distinguishes it from an earlier or later table at this path. */
  id: text,
  version: count,
  /** The reader did not ask for a specific version. */
  isLatest: z.boolean(),
})

/** The rows of a Delta table's file that are deleted. Since plan version 3. */
export const deletionVector = z.object({
  /** The vector itself, or the file that has it at `offset`. */
  source: z.union([bytes, storedFile]),
  offset: count,
  sizeBytes: count,
  /** The number of deleted rows. */
  cardinality: count,
})

/**
 * The physical name or the Parquet field id of each field of a Delta table. A key is the JSON array of a field's path, in which
 * `element`, `key` and `value` lead into lists and maps. Since plan version 3.
 */
export const columnMapping = z.record(text, z.union([text, z.number()]))

/** Reader settings for those files of a table that share their columns and dialect. */
export const reading = z.object({
  /** The columns of these files. */
  names: texts,
  /** Arguments of DuckDB's reader, as SQL. */
  options: texts,
  /** Further arguments for the first range of a file. */
  headOptions: texts,
  /** Parquet: the folded names of TIMESTAMP columns that are read as instants in UTC. Since plan version 3. */
  instants: texts.exactOptional(),
  /** Parquet: the folded names of columns whose zoned nanoseconds must be whole microseconds. */
  zonedNanoseconds: texts.exactOptional(),
  /** JSON: the keys were inferred from a sample. */
  mayHaveMore: z.boolean().exactOptional(),
  /** JSON: the values that the query uses whole, each as a column and its folded keys. @default the structs that it returns */
  usedPaths: z.array(texts).exactOptional(),
  /** CSV. An empty string means none. */
  quoting: z.object({ delimiter: text, quote: text, escape: text }).exactOptional(),
  /** CSV: lines before the first record. */
  headLines: count.exactOptional(),
  checks: z.array(valueCheck).exactOptional(),
  /** With ignore_errors: a value that cannot be parsed drops its CSV record, and is NULL in JSON. */
  isLenient: z.boolean().exactOptional(),
  /** CSV: whether to skip records that have only NULL. */
  skipsEmptyRows: z.boolean().exactOptional(),
  /** CSV: lines of nothing but delimiters and spaces are no records. */
  skipsDelimiterLines: z.boolean().exactOptional(),
  /** CSV: the spaces around values are padding. */
  isPadded: z.boolean().exactOptional(),
  /** CSV: lines may have delimiters after the last column. */
  endsWithDelimiters: z.boolean().exactOptional(),
  /** CSV: this many first lines of each file are emptied, because DuckDB would parse their quotes while it skips them. */
  quotedTitleLines: count.exactOptional(),
  /** CSV with one column: a line of spaces is NULL. @default it is text */
  spacesAreNull: z.boolean().exactOptional(),
  /** CSV: lines to skip at the end of each file. */
  footerLines: count.exactOptional(),
  /** CSV: a last row with the sums of the others is an error. */
  refusesTotal: z.boolean().exactOptional(),
  /** It comes from `mesh.read`, so messages spell options as JavaScript. */
  isFrame: z.boolean().exactOptional(),
  /** Drops the records that cannot be parsed, with a warning. */
  dropsMalformed: z.boolean().exactOptional(),
})

/** Stored files as a table. */
export const scan = z.object({
  format: z.enum(['parquet', 'csv', 'json']),
  encoding: text,
  files: z.array(
    storedFile.extend({
      /** Index in `readings`. */
      reading: count,
      /** The file's values of the scan's `constants`. */
      constants: z.array(text.nullable()),
      /** Parquet: saves tasks from reading the last block. They then forgo the Bloom filters stored there. */
      footer: bytes.exactOptional(),
      deletionVector: deletionVector.exactOptional(),
      /** Only the rows in this vector are read, unless they are deleted. */
      onlyRows: deletionVector.exactOptional(),
    }),
  ),
  readings: z.array(reading),
  /** Columns with one value per file: its path, or its partition folders. */
  constants: texts,
  /** Only in plans of 0.2.0, which have no `checks`: integer columns that are read as DOUBLE to detect fractions. Peers of 0.8.0 require the field. */
  guessedWhole: texts,
  /** The paths in the query, so that a resumed job can list them again. Absent for workbooks, and in plans of 0.2.0. */
  paths: texts.exactOptional(),
  /** Set for a Delta table. Its one reading has no names: tasks map the columns of each file to the table's. */
  table: tableVersion.exactOptional(),
  mapping: columnMapping.exactOptional(),
  /** The column of a Delta table's scan that has each row's number in its file. */
  rowNumber: text.exactOptional(),
})

/** `where` is a SQL condition that selects this task's rows of the range. Other tasks read the rest. */
export const scannedRange = fileRange.extend({
  where: text.exactOptional(),
  /** Parquet: only the rows [start, end) of the range's one row group. */
  rows: z.object({ start: count, end: count }).exactOptional(),
})

export const source = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('files'),
    scan,
    /** A `ByPart`. For Parquet, a range stands for the row groups that begin in it. */
    ranges: z.array(z.array(scannedRange)),
  }),
  /** Partitions (a `ByPart`) of the parent with this index. They hold pieces of Parquet files; an empty one ends a file. */
  z.object({
    kind: z.literal('exchange'),
    parent: count,
    buckets: z.array(z.array(count)),
    /** A `ByPart`: the map outputs [start, end) whose buckets a task reads. @default all */
    maps: z.array(z.object({ start: count, end: count })).exactOptional(),
  }),
])

/** The partitioning of an exchange: which bucket a row goes to. */
export const cut = z.discriminatedUnion('by', [
  /** All rows go to bucket 0. */
  z.object({ by: z.literal('nothing') }),
  /** Each task has its own bucket, so rows keep their order. */
  z.object({ by: z.literal('part') }),
  /**
   * By the expression `hash` modulo `buckets`. A task with fewer than `rowsMin` rows writes them to one extra bucket, which
   * all readers filter: thousands of tiny files would cost more.
   */
  z.object({
    by: z.literal('hash'),
    hash: text,
    buckets: count.min(1),
    rowsMin: count,
    /** Tunes the writer for many narrow rows. Plans up to 0.6.0 lack it. */
    isAggregation: z.literal(true).exactOptional(),
  }),
  /** By how many of the ascending hexadecimal `bounds` are at most `key`, a BLOB expression. */
  z.object({ by: z.literal('range'), key: text, bounds: z.array(text.regex(/^[\dA-F]*$/)) }),
])

const rowOptions: z.ZodType<RowOptions> = z.object({
  integers: z.enum(['bigint', 'number']).exactOptional(),
  decimals: z.enum(['number', 'string']).exactOptional(),
  dates: z.enum(['date', 'string']).exactOptional(),
  asText: z.boolean().exactOptional(),
})

/** A data file that gets a new deletion vector. `rows` includes the deleted ones. */
export const markedFile = z.object({
  path: text,
  rows: count,
  deletionVector: deletionVector.exactOptional(),
})

export const output = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('rows'),
    options: rowOptions,
  }),
  /** Pairs [bucket, piece of a file], followed by [sizesBucket, ExchangeSizes]. */
  z.object({
    kind: z.literal('exchange'),
    cut,
    sizesBucket: count,
    /** Adds `bucketRows` to the sizes. Absent in plans of 0.2.0, which must give the same bytes in every release. */
    countsBuckets: z.literal(true).exactOptional(),
    /** Many narrow rows are copied bucket by bucket, and few rows never are. */
    isTuned: z.literal(true).exactOptional(),
  }),
  /** The bytes of one file, written with these options of COPY. */
  z.object({
    kind: z.literal('file'),
    options: texts,
    /** The query ends with these columns as text. Each distinct value gets a file, preceded by a `FolderStart`. */
    partitionBy: texts.exactOptional(),
    /** Every file gets a `FolderStart` with statistics, and no file is empty. */
    statistics: z.boolean().exactOptional(),
    /** The warnings that the SQL may raise, by their index. */
    warnings: texts.exactOptional(),
    /** The row groups of the only input are valid in a table's files. */
    mayCopyGroups: z.literal(true).exactOptional(),
  }),
  /** A `FolderStart` and the bytes of one file with new deletion vectors for some of these. */
  z.object({ kind: z.literal('vectors'), files: z.array(markedFile) }),
  /** The columns of a query whose schema depends on its data. */
  z.object({ kind: z.literal('columns') }),
])

/** A part of an argument of a function: field names and list indices lead to it. */
export const argumentPart = z.object({ argument: count, path: texts })

/** A JavaScript function that SQL calls. `UdfDefinition` documents the other fields. */
export const fragmentFunction = z.object({
  /** In lower case. */
  name: text,
  returns: text,
  callsOnNull: z.boolean(),
  /** Its source reads a clock or draws random numbers. */
  isVolatile: z.boolean(),
  callsEachRow: z.literal(true).exactOptional(),
  /** The task is a trial: in place of rows, it returns whether these functions are costly. */
  isTimed: z.literal(true).exactOptional(),
  integers: z.enum(['bigint', 'number']).exactOptional(),
  integerUses: z
    .array(
      z.object({
        kind: z.enum(['comparison', 'division']),
        bigints: z.array(argumentPart),
        numbers: z.array(argumentPart),
        constant: z.number().exactOptional(),
      }),
    )
    .exactOptional(),
  site: text.exactOptional(),
  fn: closureRef,
})

/** What a task must know of its SQL. The planner reads it from the syntax tree. */
export const queryTraits = z.object({
  /** It has `PART_NUMBER`. */
  readsPartNumber: z.boolean(),
  callsMax: z.boolean(),
  /** Unused, but a leader of 0.8.0 refuses a plan without it. */
  hasPivotFilter: z.boolean(),
  hasWindow: z.boolean(),
  hasJoin: z.boolean(),
  /** The names of its aggregates whose state grows with their input. */
  holistic: texts,
})

export const fragment = z.object({
  sql: text,
  /** Absent in plans up to 0.6.0, and where the planner has no tree. The task then guesses them from the text. */
  traits: queryTraits.exactOptional(),
  inputs: z.array(
    z.object({
      name: text,
      columns,
      source,
      /** A `ByPart` of SQL conditions that the rows of each part meet. */
      where: texts.exactOptional(),
      /** The row count by which every task orders its joins. @default DuckDB's estimate */
      rows: count.exactOptional(),
    }),
  ),
  /** The output columns, by position. */
  columns,
  /** The estimated bytes that one task fetches from exchanges. */
  fetchedBytes: count,
  /** The estimated in-memory size of the inputs of all tasks. @default small */
  weightBytes: count.exactOptional(),
  /** Hash expressions by which a task that runs out of memory may slice its inputs, and run the query once per slice. */
  splitBy: z.array(z.object({ input: text, hash: text })).exactOptional(),
  /** An input that may also be sliced between any two rows. */
  linearInput: text.exactOptional(),
  /** The query only converts the rows of one exchange, so a task that gets none may skip it. */
  mapsRows: z.literal(true).exactOptional(),
  /** A locality hint: where each task transfers the fewest bytes. */
  peers: texts.exactOptional(),
  output,
  /** Shared by all fragments of a query. */
  settings: z.object({
    /** The query's parameters as pairs [name, value], in the row codec. */
    values: bytes,
    timeZone: text,
    /** The planner's DuckDB version. Another one may hash and compute differently. */
    version: text,
    /** The task memory that the query was planned for. @default that of each task's peer */
    taskBytes: count.exactOptional(),
    /** Keeps the query from reusing the exchanges of an equal one. */
    nonce: text,
    /** Those of the query's functions that this fragment calls. */
    functions: z.array(fragmentFunction).exactOptional(),
  }),
})
