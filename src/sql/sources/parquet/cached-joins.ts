import { hash } from 'node:crypto'
import { join } from 'node:path'
import { LRUCache } from 'lru-cache'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { sizeOf } from '../../../rdd/plan/inputs/file-layout.ts'
import { sweepSoon, tryLink } from '../../duckdb/parquet/copy-cache.ts'
import { joinedStaging, type Staged, type Stager, type Unstaged } from '../files/joined-files.ts'

/** One of the files that a group of small files became. */
interface JoinedFile {
  joinedFiles: number
  footer: ParquetFooter
}

/** By the key of the group. The size is counted in bytes of footers. */
const joinedByGroup = new LRUCache<string, JoinedFile[]>({
  max: 1_000,
  maxSize: 4 * 2 ** 20,
  sizeCalculation: files => files.reduce((sum, { footer }) => sum + footer.bytes.length, 0),
})

/**
 * Small Parquet files are concatenated on the local disk before DuckDB reads them. This takes the result from the cache of
 * copies, or has `stage` make it and puts it there.
 * @param settings All that decides the result besides the files' bytes.
 */
export async function cachedJoin(
  files: readonly Unstaged[],
  settings: unknown,
  stager: Stager,
  stage: () => Promise<Staged[]>,
): Promise<Staged[]> {
  const { host } = files[0]!
  const directory = host.native.copiesDirectory
  if (directory === undefined) return await stage()
  const key = hash('sha256', JSON.stringify([settings, files.map(({ file, range }) => [file.blocks, range])]))
  const copyAt = (at: number): string => join(directory, `${key}.${at}`)
  const cached = joinedByGroup.get(key)?.map(each => ({ ...each, path: stager.newPath() }))
  if (cached?.every(({ path }, at) => tryLink(copyAt(at), path))) {
    host.countRead(files.reduce((sum, { file }) => sum + sizeOf(file.blocks), 0))
    let end = 0
    return cached.map(({ joinedFiles, path, footer }) =>
      joinedStaging(files.slice(end, (end += joinedFiles)), path, footer, stager),
    )
  }
  const staged = await stage()
  const joined = staged.flatMap(({ joinedFiles, footer }) =>
    joinedFiles && footer ? [{ joinedFiles, footer }] : [],
  )
  // A file that was staged alone may be a link to a block.
  if (joined.length < staged.length) return staged
  for (const [at, { path }] of staged.entries()) tryLink(path, copyAt(at))
  joinedByGroup.set(key, joined)
  sweepSoon(host.native)
  return staged
}
