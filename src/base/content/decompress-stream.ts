import { Readable } from 'node:stream'
import { constants, createGunzip, createZstdDecompress } from 'node:zlib'
import { messageOf } from '../caught-value.ts'
import { peekStream } from './peek-stream.ts'
import { badContent } from './bad-content.ts'
import { corruptFile } from './corrupt-file.ts'
import type { ShoalError } from '../errors.ts'
import { OFFICE_HEAD_BYTES, SPREADSHEET_ADVICE, spreadsheetOf } from './office-files.ts'
import { COMPRESSION_MAGIC_BYTES, detectCompression, type CompressionFormat } from './compression-formats.ts'
import { ZstdFrameError, ZstdFrames } from './zstd-frames.ts'

/** Commands to suggest for the formats that Shoal does not decompress. */
const DECOMPRESS_COMMANDS = { lz4: 'lz4 -dc', xz: 'xz -dc', bzip2: 'bzip2 -dc', zip: 'unzip -p' }

/** The decoder's default limit stays, because it holds its window outside the memory that a task reserves. */
const WINDOW_TOO_LARGE = 'ZSTD_error_frameParameter_windowTooLarge'
const LONG_WINDOW =
  'its zstd window, as set by --long, is larger than the 128 MiB that a reader may hold: ' +
  'store what "zstd -dc --long=31 FILE | zstd" gives'

/**
 * Decompresses gzip and zstd, detected by their magic bytes. Uncompressed data passes through.
 * @param options.isTruncated The file is known to be truncated: yield what can be decompressed, without an error.
 * @throws BAD_CONTENT for lz4, xz, bzip2, zip and spreadsheets, for a long zstd window, and for corrupt compressed data
 */
export async function* decompressStream(
  path: string,
  source: AsyncIterable<Uint8Array>,
  { isTruncated = false } = {},
): AsyncGenerator<Uint8Array, void> {
  const { head, whole, close } = await peekStream(source, COMPRESSION_MAGIC_BYTES)
  const compression = detectCompression(head)
  if (compression === 'zip' || spreadsheetOf(head) !== undefined) {
    const longer = await peekStream(whole, OFFICE_HEAD_BYTES)
    await longer.close()
    const spreadsheet = spreadsheetOf(longer.head)
    throw spreadsheet === undefined
      ? unsupportedCompression(path, 'zip')
      : badContent(path, SPREADSHEET_ADVICE[spreadsheet])
  }
  if (compression === undefined) {
    yield* whole
    return
  }
  if (compression !== 'gzip' && compression !== 'zstd') {
    await close()
    throw unsupportedCompression(path, compression)
  }
  const decoder =
    compression === 'gzip'
      ? createGunzip(isTruncated ? { finishFlush: constants.Z_SYNC_FLUSH } : {})
      : createZstdDecompress(isTruncated ? { finishFlush: constants.ZSTD_e_flush } : {})
  const input = Readable.from(compression === 'gzip' ? whole : frameByFrame(whole, isTruncated), {
    objectMode: false,
  })
  // An error of the source is rethrown unchanged, not reported as corruption.
  const failure: { error?: Error } = {}
  input.on('error', error => {
    failure.error = error
    decoder.destroy(error)
  })
  try {
    for await (const chunk of input.pipe(decoder)) yield chunk as Uint8Array
  } catch (error) {
    if (failure.error !== undefined && !(failure.error instanceof ZstdFrameError)) throw failure.error
    if (error instanceof Error && 'code' in error && error.code === WINDOW_TOO_LARGE)
      throw badContent(path, LONG_WINDOW, error)
    const reason = messageOf(error)
    throw corruptFile(
      path,
      `it begins as ${compression} but cannot be decompressed (${reason}); read its bytes with cat`,
      error,
    )
  } finally {
    input.destroy()
    decoder.destroy()
  }
}

/** @throws ZstdFrameError for trailing garbage or a truncated frame */
async function* frameByFrame(
  source: AsyncIterable<Uint8Array>,
  isTruncated: boolean,
): AsyncGenerator<Uint8Array, void> {
  const frames = new ZstdFrames()
  for await (const chunk of source) yield* frames.split(chunk)
  if (!frames.isAtBoundary && !isTruncated) throw new ZstdFrameError('it ends within a frame')
}

function unsupportedCompression(
  path: string,
  compression: Exclude<CompressionFormat['name'], 'gzip' | 'zstd'>,
): ShoalError<'BAD_CONTENT'> {
  return badContent(
    path,
    `it is compressed with ${compression}, which Shoal does not decompress: store what "${DECOMPRESS_COMMANDS[compression]} FILE" gives, as it is or ` +
      `compressed with zstd or gzip`,
  )
}
