import { bodyOf } from '../../base/index.ts'
import { FileClient, SMALL_BLOCK_BYTES, type FileEntry } from '../../dht/client.ts'
import type { FileContext } from './file-context.ts'

export interface Content {
  entry: FileEntry
  /** All bytes of a small file, which are fetched already. */
  small: Uint8Array | undefined
  /** Reads all bytes, or gives the error of `fs.get`. */
  chunks: () => AsyncIterable<Uint8Array>
}

/** Yields the entries in order, and fetches small files many with one request. */
export async function* contentsOf(
  entries: readonly FileEntry[],
  { fs, reading }: Pick<FileContext, 'fs' | 'reading'>,
): AsyncGenerator<Content, void> {
  const isBatched = ({ type, sizeBytes }: FileEntry): boolean =>
    entries.length > 1 && type === 'file' && sizeBytes <= SMALL_BLOCK_BYTES
  const paths = entries.filter(isBatched).map(({ path }) => path)
  const fetched = FileClient.readSmall(fs, paths, reading)
  for (const entry of entries) {
    const small = isBatched(entry) ? (await fetched.next()).value?.bytes : undefined
    yield { entry, small, chunks: () => (small === undefined ? fs.get(entry.path, reading) : bodyOf(small)) }
  }
}
