import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { inParallel } from '../../../src/base/parallel.ts'
import { sequence } from '../support/bench-rows.ts'
import { fresh, from, kept, type Input } from './case.ts'
import type { Lab } from './lab.ts'

export function times<Item>(count: number, item: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => item(index))
}

/** Makes many things with several requests at a time. */
export async function many(count: number, make: (index: number) => Promise<unknown>): Promise<void> {
  await inParallel(
    times(count, index => index),
    16,
    undefined,
    async index => void (await make(index)),
  )
}

/** Lines of JSON with 100 bytes each. */
function jsonLines(count: number): string {
  const random = sequence(count)
  const word = (): string => random().toString(36).slice(2, 8).padEnd(6, 'x')
  return times(count, id => {
    const start = `{"id":${id},"shop":"${word().slice(0, 2)}","note":"`
    return `${`${start}${times(12, word).join(' ')}`.slice(0, 97)}"}\n`
  }).join('')
}

/** A local folder of files with one line each, spread over so many subfolders. */
function localFiles(usual: number, filesPerFolder?: number): Input<string> {
  const unit = filesPerFolder === undefined ? 'files' : `files, ${filesPerFolder} to a directory`
  return kept(
    fresh(usual, unit, async (count, lab) => {
      const root = await lab.folder()
      await many(count, async id => {
        const folder = filesPerFolder === undefined ? root : join(root, `d${Math.floor(id / filesPerFolder)}`)
        await mkdir(folder, { recursive: true })
        await writeFile(join(folder, `f${id}.jsonl`), `{"id":${id},"shop":"s${id % 7}"}\n`)
      })
      return root
    }),
  )
}

async function uploadedTree(local: string, lab: Lab, path = `/${lab.name()}`): Promise<string> {
  await lab.fs.uploadTree(local, path)
  return path
}

async function uploaded(local: string, lab: Lab, path = `/${lab.name()}.jsonl`): Promise<string> {
  await lab.fs.upload(local, path)
  return path
}

/** For work that only reads metadata, which is cheap for each file. */
export const directory: Input<string> = kept(from(localFiles(1_000), uploadedTree))
export const localSmallFiles: Input<string> = localFiles(100)
export const smallFiles: Input<string> = kept(from(localSmallFiles, uploadedTree))
export const localTree: Input<string> = localFiles(100, 2)
export const tree: Input<string> = kept(from(localTree, uploadedTree))
export const filesToChange: Input<string> = from(localFiles(50), (local, lab) =>
  uploadedTree(local, lab, lab.path()),
)

export const localFile: Input<string> = kept(
  fresh(4, 'MB', async (megabytes, lab) => {
    const path = join(await lab.folder(), 'rows.jsonl')
    await writeFile(
      path,
      times(megabytes, () => 10_000)
        .values()
        .map(jsonLines),
    )
    return path
  }),
)
export const content: Input<Buffer<ArrayBuffer>> = from(localFile, path => readFile(path))
export const file: Input<string> = kept(from(localFile, uploaded))
export const fileToChange: Input<string> = from(localFile, (local, lab) => uploaded(local, lab, lab.path()))
export const gzipFile: Input<string> = kept(
  from(content, async (bytes, lab) => {
    await lab.fs.put('/rows.jsonl.gz', gzipSync(bytes, { level: 1 }))
    return '/rows.jsonl.gz'
  }),
)

/** One line of JSON. */
export const longLine: Input<string> = kept(
  fresh(2, 'MB in a line', async (megabytes, lab) => {
    await lab.fs.put('/line.jsonl', `{"note":"${'long line '.repeat(megabytes * 100_000)}"}\n`)
    return '/line.jsonl'
  }),
)

export const manyBlocks: Input<string> = kept(
  fresh(50, 'partitions', async (count, lab) => {
    await lab.fs.put('/blocks.jsonl', jsonLines(count * 655), { partitionBytes: 2 ** 16 })
    return '/blocks.jsonl'
  }),
)

/** Resolves to the path of one deleted directory. */
export const trash: Input<string> = fresh(50, 'entries', async (count, lab) => {
  const root = lab.path()
  await many(count, async id => {
    await lab.fs.mkdir(`${root}/d${id}`, { parents: true })
    await lab.fs.rm(`${root}/d${id}`, { recursive: true })
  })
  lab.round.defer(async () => void (await lab.fs.expunge()))
  return `${root}/d0`
})

/** A directory with the snapshot `s`, which is deleted after the round. */
export const snapshot: Input<string> = from(directory, async (path, lab) => {
  await lab.fs.createSnapshot(path, 's')
  return withoutSnapshotsLater(path, lab)
})
export const directoryForSnapshot: Input<string> = from(directory, withoutSnapshotsLater)

function withoutSnapshotsLater(path: string, lab: Lab): string {
  lab.round.defer(async () => {
    for (const { name } of await lab.fs.snapshots(path)) await lab.fs.deleteSnapshot(path, name)
  })
  return path
}

export const snapshots: Input<string> = kept(
  fresh(5, 'snapshots', async (count, lab) => {
    await lab.fs.put('/snapshots/file', 'text', { parents: true })
    await many(count, id => lab.fs.createSnapshot('/snapshots', `s${id}`))
    return '/snapshots'
  }),
)

export function pathsOf(files: Input<string>): Input<string[]> {
  return from(files, async (path, lab) => (await lab.fs.ls(path)).map(entry => entry.path))
}

/** Peers delete surplus replicas in the background. Without this wait, a case would count that work only while it happens to run. */
export async function untilReplicas(count: number, path: string, lab: Lab): Promise<void> {
  await lab.until(async () => {
    const { sizeBytes, storedBytes } = await lab.fs.usage(path)
    return storedBytes <= count * sizeBytes
  })
}
