import { constants, createGzip, createZstdCompress } from 'node:zlib'
import { Readable } from 'node:stream'
import { withStoredText } from './schema/temporal-columns.ts'
import { ByteWriter, encodeRows } from '../../../rows/index.ts'
import { csvFormatter, csvLayout, type CsvLayout } from './csv/csv-text.ts'
import { ENGINE } from '../../task/config.ts'
import { jsonText } from './json-text.ts'
import {
  binaryFiles,
  deltaFiles,
  inFolders,
  keyByFolder,
  keyPackedByFolder,
  namedPart,
  namedTableFiles,
} from './named-files.ts'
import { inferredTypes, lookAtRows } from './schema/row-schema.ts'
import { packedSummary, packRows, routePacked, shareSummary, unpackRows, writePacked } from './packed-rows.ts'
import { packGroups, unpackGroups } from './packed-groups.ts'
import { parquetBytes, type PlannedParquet } from './parquet/parquet-bytes.ts'
import { typedFolder } from './parquet/typed-folder.ts'
import { lineText } from './plain-text.ts'
import {
  boundedChunks,
  type Chunks,
  type StreamContext,
  type StreamFunction,
  type BuiltinFactory,
} from '../../task/stream-step.ts'

/** A compression codec for saved text, JSON lines, CSV and object files. */
export type SaveCodec = 'gzip' | 'zstd'
export type Bytes = AsyncIterable<Uint8Array>

/** Builtins of `stream` steps that make the bytes of a part file, for the action `saveBytes`. */
export const FILE_WRITERS: Record<string, BuiltinFactory> = {
  textBytes: (codec: SaveCodec | null): StreamFunction => saved(chunks => inText(chunks, lines), codec),
  jsonBytes: (codec: SaveCodec | null): StreamFunction => saved(chunks => inText(chunks, jsonLines), codec),
  csvBytes: csvWriter,
  objectBytes: (codec: SaveCodec | null): StreamFunction => saved(objectBytes, codec),
  parquetBytes: parquetWriter,

  // These name their files.
  binaryFiles,
  namedPart,
  namedTableFiles,
  deltaFiles,
  keyByFolder,
  keyPackedByFolder,
  inFolders,
  typedFolder,

  // These infer the columns of a save.
  lookAtRows,
  packRows,
  unpackRows: () => unpackRows,
  packGroups,
  unpackGroups,
  packedSummary: () => packedSummary,
  routePacked,
  shareSummary,
  packedCsvBytes: (options: CsvLayout, codec: SaveCodec | null): StreamFunction =>
    writePacked(seen => csvWriter(csvLayout(options, seen), codec)),
  packedParquetBytes: (options: PlannedParquet): StreamFunction =>
    writePacked((seen, task) => {
      const { stored = [], columns = {} } = options
      const fitted = withStoredText(seen, stored, columns, text => task.warn(text, text))
      const hasMicroseconds = seen.hasMicroseconds === true
      return parquetWriter({ ...options, columns: inferredTypes(fitted, columns), hasMicroseconds })
    }),
}

function csvWriter(layout: CsvLayout, codec: SaveCodec | null): StreamFunction {
  return saved(async function* (chunks) {
    const output = new ByteWriter(1024, Infinity)
    const add = csvFormatter(layout, output)
    for await (const rows of boundedChunks(chunks)) {
      add(rows)
      if (output.length < ENGINE.saveChunkChars) continue
      yield output.copy()
      output.reset()
    }
    // An empty partition may still need a header.
    add([])
    if (output.length > 0) yield output.copy()
  }, codec)
}

function parquetWriter(options: PlannedParquet, operator?: string): StreamFunction {
  return saved((chunks, task) => parquetBytes(chunks, options, task, operator), null)
}

function saved(
  bytesOf: (chunks: Chunks, task: StreamContext) => Bytes,
  codec: SaveCodec | null,
): StreamFunction {
  return async function* (chunks, _partition, _signal, task) {
    const bytes = bytesOf(chunks, task)
    for await (const chunk of codec === null ? bytes : compressed(bytes, codec)) yield [chunk]
  }
}

function lines(rows: Iterable<unknown>): string {
  let text = ''
  for (const row of rows) text += lineText(row) + '\n'
  return text
}

function jsonLines(rows: Iterable<unknown>): string {
  let text = ''
  for (const row of rows) text += jsonText(row, 'saveAsJsonLines') + '\n'
  return text
}

async function* inText(
  chunks: Chunks,
  textOf: (rows: Iterable<unknown>) => string,
): AsyncGenerator<Uint8Array, void, undefined> {
  let text = ''
  for await (const rows of boundedChunks(chunks)) {
    text += textOf(rows)
    if (text.length < ENGINE.saveChunkChars) continue
    yield Buffer.from(text)
    text = ''
  }
  if (text !== '') yield Buffer.from(text)
}

async function* objectBytes(chunks: Chunks): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const rows of boundedChunks(chunks)) {
    const bytes = encodeRows(rows)
    if (bytes.length > 0) yield bytes
  }
}

/** Compresses with level 3 of zstd, or 6 of gzip: their defaults, which text files are usually stored with. */
async function* compressed(bytes: Bytes, codec: SaveCodec): AsyncGenerator<Uint8Array, void, undefined> {
  const encoder =
    codec === 'gzip' ? createGzip() : createZstdCompress({ params: { [constants.ZSTD_c_checksumFlag]: 1 } })
  const input = Readable.from(bytes, { objectMode: false })
  const failure: { error?: Error } = {}
  input.on('error', error => {
    failure.error = error
    encoder.destroy(error)
  })
  try {
    for await (const chunk of input.pipe(encoder)) yield new Uint8Array(chunk as Buffer)
  } catch (error) {
    throw failure.error ?? error
  } finally {
    input.destroy()
    encoder.destroy()
  }
}
