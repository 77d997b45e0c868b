import { buffer } from 'node:stream/consumers'
import { pushAll } from '../../../base/arrays.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode } from '../../../base/errors.ts'
import { escapeGlob } from '../../../base/paths/glob.ts'
import { sizeOf, type FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'

/** Reads a table's files in the mesh, locally or in S3. Names are never globbed: each resolves to exactly one file. */

export const REQUESTS_AT_ONCE = 16

/** Resolves one file per name. @throws an error that satisfies `isMissing` if one does not exist */
export async function filesBelow(
  resolver: FileResolver,
  table: string,
  names: readonly string[],
  { signal }: AbortOptions,
): Promise<FoundFile[]> {
  if (names.length === 0) return []
  const paths = names.map(name => patternOf(table, name))
  const found = await resolver.resolveFiles(paths, { signal, areFiles: true, undividedBlocks: Infinity })
  if (found.length !== names.length)
    throw badContent(table, 'its Delta log names a directory where a file should be')
  return found
}

export function isMissing(error: unknown): boolean {
  return hasCode(error, 'NOT_FOUND') || (hasCode(error, 'LOCAL_FILE') && isAbsent(error.cause))
}

function isAbsent(cause: unknown): boolean {
  return cause instanceof Error && 'code' in cause && cause.code === 'ENOENT'
}

/** Each file with all its bytes, in order. */
export async function* contentsOf(
  resolver: FileResolver,
  files: readonly FoundFile[],
  { signal }: AbortOptions,
): AsyncGenerator<{ file: FoundFile; content: Uint8Array }, void> {
  const waiting: { file: FoundFile; small: Uint8Array | undefined }[] = []
  const readWaiting = (): Promise<{ file: FoundFile; content: Uint8Array }[]> =>
    Promise.all(
      waiting.splice(0).map(async ({ file, small }) => ({
        file,
        content: small ?? (await buffer(resolver.readStored(file, 0, sizeOf(file.blocks), { signal }))),
      })),
    )
  let index = 0
  for await (const small of resolver.readSmall?.(files, { signal }) ?? files.map(() => undefined))
    if (waiting.push({ file: files[index++]!, small }) === REQUESTS_AT_ONCE) yield* await readWaiting()
  yield* await readWaiting()
}

/** The pattern that matches only this file. A `file://` URL is decoded before it is matched. */
function patternOf(table: string, name: string): string {
  if (!/^file:\/\//i.test(table)) return escapeGlob(`${table}/${name}`)
  const root = escapeGlob(table).replaceAll(/%(?:2A|3F|5[B-D]|7[BD])/gi, '\\$&')
  return `${root}/${escapeGlob(name).replaceAll('%', '%25')}`
}

/** Makes one request per item, with bounded concurrency. The results keep the order. */
export async function inBatches<Item, Result>(
  items: readonly Item[],
  request: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let at = 0; at < items.length; at += REQUESTS_AT_ONCE)
    pushAll(results, await Promise.all(items.slice(at, at + REQUESTS_AT_ONCE).map(request)))
  return results
}
