import { inspect } from 'node:util'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { isWideEncoding, type TextDecodingOptions } from '../../base/content/text-bytes.ts'
import { encodeRows } from '../../rows/index.ts'
import { JOBS } from '../config.ts'
import {
  isDropping,
  type BadRecordOptions,
  type CorruptFileOptions,
} from '../io/formats/bad-record-options.ts'
import { commonSchema } from '../io/formats/csv/csv-files.ts'
import { csvOptionsFault, isInferring, type CsvOptions } from '../io/formats/csv/csv-options.ts'
import { requesterInput } from '../io/formats/file-input.ts'
import { filenameFault, IMPLICIT_FOLDERS } from '../io/formats/folder-columns.ts'
import type { JsonOptions } from '../io/formats/json-line.ts'
import type { ParquetOptions } from '../io/formats/parquet/parquet-options.ts'
import type { FileLayout, FoundFile } from '../plan/inputs/file-layout.ts'
import type { FileResolver } from '../plan/ports/job-runner.ts'
import { checkPartitions } from '../plan/graph/partition-limit.ts'
import type { Tolerance } from '../shared/drop-report.ts'
import { invalid, partitionCount } from './arguments.ts'
import { origin } from './builders.ts'
import { builtin, type Lineage, type LineageFn } from './lineage.ts'
import { streamed } from './stream-source.ts'

/** Where lineages begin: local data, streams and files. */

/** One path, several with commas between them, or a list. */
export type Paths = string | readonly string[]

export function parallelize(data: Iterable<unknown>, numSlices: number): Lineage {
  const label = 'parallelize'
  const slices = encodedSlices(label, data, partitionCount(label, numSlices))
  return { op: 'parallelize', ...origin(label), slices }
}

export function emptyRDD(): Lineage {
  return { op: 'parallelize', ...origin('emptyRDD'), slices: [] }
}

/** All but short streams are stored in session files. */
export async function fromAsync<T>(
  source: AsyncIterable<T> | Iterable<T>,
  numSlices: number,
  files: FileResolver,
  options: AbortOptions,
): Promise<Lineage> {
  const label = 'fromAsync'
  const slices = partitionCount(label, numSlices)
  const made = origin(label)
  const read = await streamed(source, slices, files, options)
  if ('rows' in read) return { op: 'parallelize', ...made, slices: encodedSlices(label, read.rows, slices) }
  const marks = { ...made.marks, files: read.files }
  const layout = { by: 'range', parts: read.parts } as const
  return { op: 'files', ...made, marks, paths: [label], layout, read: builtin('readObjects') }
}

export function range(start: number, end: number, step: number, numSlices: number): Lineage {
  const label = 'range'
  if (![start, end, step].every(Number.isSafeInteger) || step === 0) {
    throw invalid(`range(${start}, ${end}, ${step}) needs whole numbers and a step other than 0`)
  }
  const partitions = partitionCount(label, numSlices)
  const count = Math.max(0, Math.ceil((end - start) / step))
  return { op: 'range', ...origin(label), start, step, count, partitions }
}

/** Options of `textFile`. */
export interface TextFileOptions extends TextDecodingOptions, CorruptFileOptions {
  /**
   * The least number of partitions. The stored partitions of uncompressed files are split further to reach it.
   * @default 2
   */
  minPartitions?: number
}

/** @param least The default of `minPartitions`. */
export function textFile(
  path: Paths,
  options: TextFileOptions,
  least: number,
  label = 'textFile',
): Lineage & { op: 'textFile' } {
  const { minPartitions = least, encoding, strict } = options
  const paths = pathList(label, path)
  return {
    op: 'textFile',
    ...origin(label),
    paths,
    hasPathList: typeof path !== 'string',
    minPartitions: partitionCount(label, minPartitions),
    ...(encoding !== undefined && { encoding, isWhole: isWide(label, encoding) }),
    ...(strict !== undefined && { strict }),
    ...toleranceOf(label, options),
  }
}

export function jsonLines(
  path: Paths,
  options: TextFileOptions & JsonOptions & BadRecordOptions,
  least: number,
): Lineage {
  const label = 'jsonLines'
  const { decimals, folderColumns = false, filename = false } = options
  const fault = filenameFault(options)
  if (fault !== undefined) throw invalid(`${label}(): ${fault}`)
  if (decimals !== undefined && !['number', 'string'].includes(decimals))
    throw invalid(`${label}(): decimals is 'number' or 'string', not ${JSON.stringify(decimals)}`)
  const hasImplicitFolders = options.folderColumns === undefined
  // Only the source knows the file and line of a record, so it parses them itself.
  const json = { ...(decimals !== undefined && { decimals }), ...(filename !== false && { filename }) }
  const isStrict = !isDropping(options)
  const lines = {
    ...textFile(path, { ...options, strict: options.strict ?? true }, least, label),
    ...(hasImplicitFolders && {
      hasImplicitFolders,
      jsonInFolders: { ...json, ...IMPLICIT_FOLDERS, isStrict },
    }),
  }
  if (folderColumns || filename)
    return { ...lines, json: { ...json, ...(folderColumns && { folderColumns }), isStrict } }
  if (!isStrict) return { ...lines, json }
  const fn = decimals === undefined ? builtin('jsonOfLine') : builtin('jsonOfLine', [], [{ decimals }])
  const parse = { op: 'flatMap', fn } as const
  return {
    op: 'steps',
    ...origin(label),
    parent: lines,
    steps: [parse],
    keepsPartitioner: false,
    isParser: true,
  }
}

/** Small files share a partition. */
export function wholeFiles(
  label: 'wholeTextFiles' | 'binaryFiles',
  path: Paths,
  minPartitions: number,
  options?: CorruptFileOptions,
): Lineage {
  const layout = { by: 'bytes', partitions: partitionCount(label, minPartitions) } as const
  const reader = label === 'binaryFiles' ? 'readWholeBytes' : 'readWholeText'
  return files(label, path, layout, builtin(reader), options)
}

export function binaryRecords(path: Paths, recordLength: number, options?: CorruptFileOptions): Lineage {
  const label = 'binaryRecords'
  if (!Number.isSafeInteger(recordLength) || recordLength < 1) {
    throw invalid(`${label}(): a record has a whole number of bytes from 1 on, not ${recordLength}`)
  }
  const layout = { by: 'record', bytes: recordLength } as const
  return files(label, path, layout, builtin('readRecords', [], [recordLength]), options)
}

export function objectFile(path: Paths, options?: CorruptFileOptions): Lineage {
  return files('objectFile', path, { by: 'file' }, builtin('readObjects'), options)
}

export function csv(path: Paths, options: CsvOptions, resolver: FileResolver): Lineage {
  const fault = csvOptionsFault(options)
  if (fault !== undefined) throw invalid(`csv(): ${fault}`)
  const { multiLine, encoding = 'utf-8' } = options
  const cuts = multiLine === true ? (['csv'] as const) : (['csv', 'lines'] as const)
  const layout = isWide('csv', encoding) ? ({ by: 'file' } as const) : ({ by: 'block', cuts } as const)
  const hasImplicitFolders =
    options.folderColumns === undefined && (options.header === true || options.columns !== undefined)
  const former = { ...options, strict: options.strict ?? true, ...(hasImplicitFolders && IMPLICIT_FOLDERS) }
  const given = { ...former, infersForm: true, keepsRemainders: options.dates === undefined }
  // The first action decides for all, since they may share cached partitions and shuffles.
  let chosen: typeof former | undefined
  const planned = async (abort: AbortOptions): Promise<typeof former> => {
    const infers = (await resolver.infersCsv?.(abort)) ?? true
    return (chosen ??= infers ? given : former)
  }
  const sample = async (found: FoundFile[], abort: AbortOptions): ReturnType<typeof commonSchema> =>
    await commonSchema(
      found.map(file => requesterInput(file, resolver, abort)),
      await planned(abort),
    )
  const withText = (texts: readonly string[], listed?: FoundFile[]): Lineage & { op: 'files' } => ({
    ...files('csv', path, layout, builtin('readCsv', [], [given]), given),
    hasImplicitFolders,
    async find(resolve, abort) {
      const [found, reading] = await Promise.all([listed ?? resolve(), planned(abort)])
      if ((found.length < 2 && texts.length === 0) || !isInferring(given))
        return { files: found, read: builtin('readCsv', [], [reading]) }
      const { types, evidence } = await sample(found, abort)
      const common = [...types, ...texts.map(name => [name, 'string'])]
      return { files: found, read: builtin('readCsv', [], [reading, common, evidence]) }
    },
  })
  const inference = {
    declared: Object.keys(given.types ?? {}),
    withText,
    ambiguities: async (listed: FoundFile[], abort: AbortOptions) =>
      (await sample(listed, abort)).ambiguities,
  }
  return { ...withText([]), ...(isInferring(given) && { inference }) }
}

/** Whether the encoding makes files unsplittable. @throws PLAN_INVALID for an unknown encoding */
function isWide(operator: string, encoding: string): boolean {
  try {
    return isWideEncoding(encoding)
  } catch {
    throw invalid(
      `${operator}(): encoding is a name that TextDecoder knows, such as 'windows-1252' or 'utf-16le', not ${JSON.stringify(encoding)}`,
    )
  }
}

export function parquet(path: Paths, options: ParquetOptions): Lineage & { op: 'files' } {
  const layout = { by: 'block', cuts: ['binary', 'lines', 'csv'] } as const
  const hasImplicitFolders = options.folderColumns === undefined
  const read = builtin('readParquet', [], [{ ...options, ...(hasImplicitFolders && IMPLICIT_FOLDERS) }])
  return { ...files('parquet', path, layout, read, options), hasImplicitFolders }
}

function files(
  label: string,
  path: Paths,
  layout: FileLayout,
  read: LineageFn,
  options: BadRecordOptions = {},
): Lineage & { op: 'files' } {
  return {
    op: 'files',
    ...origin(label),
    paths: pathList(label, path),
    hasPathList: typeof path !== 'string',
    layout,
    read,
    ...toleranceOf(label, options),
  }
}

/** Splits a string at commas, except those in braces, in URLs or after a backslash. */
export function pathList(operator: string, path: Paths): string[] {
  const paths =
    typeof path === 'string'
      ? (path.match(/https?:\/\/(?:[^,]|,(?!\w+:\/\/))*|(?:\\[^]|\{(?:\\[^]|[^}\\])*\}|[^,\\])+/g) ?? [])
      : Array.from(path ?? [])
  if (paths.length === 0) throw invalid(`${operator}() needs at least one path`)
  for (const each of paths)
    if (typeof each !== 'string') throw invalid(`${operator}() takes paths as strings, not ${inspect(each)}`)
  return paths
}

/** Slice i has the elements from floor(i·n/s) up to floor((i+1)·n/s). */
function encodedSlices(label: string, data: Iterable<unknown>, slices: number): Uint8Array[] {
  checkPartitions({ label, partitions: slices }, JOBS.partitionsMax)
  const elements = Array.isArray(data) ? (data as readonly unknown[]) : [...data]
  const start = (slice: number): number => Math.floor((slice * elements.length) / slices)
  return Array.from({ length: slices }, (_, i) => encodeRows(elements.slice(start(i), start(i + 1))))
}

/** The field of a source's lineage that these options set; none for the defaults. @throws PLAN_INVALID */
function toleranceOf(operator: string, options: BadRecordOptions): { tolerance?: Tolerance } {
  const { mode = 'failFast', maxErrors = Infinity, ignoreCorruptFiles = false } = options
  const refuse = (reason: string): Error => invalid(`${operator}(): ${reason}`)
  if (typeof mode !== 'string' || !/^(?:failFast|dropMalformed)$/i.test(mode))
    throw refuse(`mode is 'failFast' or 'dropMalformed', not ${JSON.stringify(mode)}`)
  if (maxErrors !== Infinity && !(Number.isSafeInteger(maxErrors) && maxErrors >= 0))
    throw refuse(`maxErrors is a whole number from 0 on, not ${String(maxErrors)}`)
  if (options.maxErrors !== undefined && !isDropping(options))
    throw refuse(
      `maxErrors needs { mode: 'dropMalformed' }; without it the first malformed record fails the job`,
    )
  if (typeof ignoreCorruptFiles !== 'boolean')
    throw refuse(`ignoreCorruptFiles is true or false, not ${JSON.stringify(ignoreCorruptFiles)}`)
  if (!isDropping(options) && !ignoreCorruptFiles) return {}
  return {
    tolerance: {
      ...(maxErrors !== Infinity && { maxErrors }),
      ...(ignoreCorruptFiles && { ignoresCorruptFiles: true }),
    },
  }
}
