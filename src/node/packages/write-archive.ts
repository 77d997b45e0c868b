import { createHash } from 'node:crypto'
import { closeSync, createWriteStream, openSync, readSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { relative } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createZstdCompress } from 'node:zlib'
import { createSync, WriteEntry } from 'tar'
import { slashed } from '../../base/paths/machine-paths.ts'
import { localFailure } from '../files/local/local-file.ts'
import { BUNDLE_CACHE } from './config.ts'
import { existingFiles, type LocalFile } from './local-files.ts'
import type { Addon, PackedArchive } from './manifest.ts'
import { addonFits, addonOf, binaryOf, platformText, thisPlatform } from './platform.ts'

/** Bytes read synchronously before yielding to the compressor and the event loop. */
const CHUNK_BYTES = 2 ** 20
/** A larger file is not read into memory to find its platform: it is data with an executable bit. */
const BINARY_BYTES_MAX = 256 * 2 ** 20

/**
 * Writes a reproducible archive to `target`: it depends only on the files' names, contents and executable bits.
 * @throws LOCAL_FILE
 */
export async function writeArchive(
  folder: string,
  unsorted: readonly LocalFile[],
  target: string,
  signal: AbortSignal,
): Promise<PackedArchive> {
  const files = unsorted.toSorted((a, b) => (a.path < b.path ? -1 : 1))
  const hash = createHash('sha256')
  let sizeBytes = 0
  try {
    await pipeline(
      tarChunks(folder, files),
      createZstdCompress({ chunkSize: CHUNK_BYTES / 4 }),
      async function* (compressed: AsyncIterable<Buffer>) {
        for await (const chunk of compressed) {
          hash.update(chunk)
          sizeBytes += chunk.length
          yield chunk
        }
      },
      createWriteStream(target, { mode: 0o600 }),
      { signal },
    )
  } catch (error) {
    signal.throwIfAborted()
    throw localFailure(target, 'write', error)
  }
  const { blockBytes } = BUNDLE_CACHE
  const diskBytes = files.reduce(
    (sum, file) => sum + Math.max(1, Math.ceil(file.sizeBytes / blockBytes)) * blockBytes,
    0,
  )
  return { hash: hash.digest('hex'), sizeBytes, diskBytes, addons: await neededAddons(folder, files) }
}

function* tarChunks(folder: string, files: readonly LocalFile[]): Generator<Buffer> {
  const entries = files.map(file => {
    const header = {
      path: slashed(relative(folder, file.path)),
      mode: file.isExecutable ? 0o755 : 0o644,
      size: file.sizeBytes,
    }
    return new WriteEntry(header, contentOf(file))
  })
  let chunks: Uint8Array[] = []
  let bytes = 0
  for (const chunk of createSync({ portable: true, noMtime: true, strict: true }, entries)) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes < CHUNK_BYTES) continue
    yield Buffer.concat(chunks)
    chunks = []
    bytes = 0
  }
  yield Buffer.concat(chunks)
}

function* contentOf({ path, sizeBytes, version }: LocalFile): Generator<Uint8Array> {
  let descriptor: number | undefined
  try {
    descriptor = openSync(path, 'r')
    for (let at = 0, read = 1; at < sizeBytes && read > 0; at += read) {
      const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, sizeBytes - at))
      read = readSync(descriptor, chunk)
      yield chunk.subarray(0, read)
    }
    if (existingFiles([path])[0]?.version !== version) throw new Error('it changed while it was read')
  } catch (error) {
    throw localFailure(path, 'read', error)
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}

/**
 * What a package's `.node` files need, or else its native executables. A package that has them only for other platforms
 * evidently works without, unless they were compiled at installation.
 */
async function neededAddons(folder: string, files: readonly LocalFile[]): Promise<Addon[]> {
  const libraries = files.filter(({ path }) => path.endsWith('.node'))
  const binaries = libraries.length > 0 ? libraries : files.filter(({ isExecutable }) => isExecutable)
  const addons = new Map<string, Addon>()
  let isNeeded = false
  for (const { path } of binaries.filter(({ sizeBytes }) => sizeBytes <= BINARY_BYTES_MAX)) {
    const addon = (libraries.length > 0 ? addonOf : binaryOf)(await readFile(path))
    if (addon === undefined) continue
    addons.set(platformText(addon), addon)
    isNeeded ||=
      addonFits(addon, thisPlatform()) || slashed(relative(folder, path)).startsWith('build/Release/')
  }
  return isNeeded ? [...addons.values()] : []
}
