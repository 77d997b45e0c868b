import { mkdtempDisposableSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { sharedBuckets } from '../../../../src/rdd/plan/inputs/shared-buckets.ts'
import { sharedBucket, type BucketFile } from '../../../../src/sql/execution/shared-bucket.ts'

/** More than ten, so that their order differs from that of their names. */
const CONTENTS = Array.from({ length: 12 }, (_, at) => `file ${at}`)

let folder: ReturnType<typeof mkdtempDisposableSync>
let made = 0
beforeEach(() => void (folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-shared-'))))
afterEach(() => folder.remove())

const newPath = (): string => join(folder.path, `${made++}.data`)
const contentsOf = (files: BucketFile[]): string[] => files.map(({ path }) => readFileSync(path, 'utf8'))

/** A task whose fetch, if it begins one, ends when the test says so. */
function task(contents = CONTENTS) {
  const arrival = Promise.withResolvers<void>()
  const stop = new AbortController()
  stop.signal.addEventListener(
    'abort',
    () => fetch.mock.calls.length > 0 && arrival.reject(stop.signal.reason),
  )
  const fetch = vi.fn(async () => {
    await arrival.promise
    return contents.map(content => {
      const path = newPath()
      writeFileSync(path, content)
      return { path, bytes: content.length }
    })
  })
  const files = sharedBucket(join(folder.path, 'job', 'bucket'), { signal: stop.signal, newPath, fetch })
  return { arrival, stop, fetch, files }
}

const fetching = ({ fetch }: ReturnType<typeof task>): Promise<void> =>
  vi.waitFor(() => expect(fetch).toHaveBeenCalledOnce())

test.for([[CONTENTS], [[]]])(
  'one task fetches, and concurrent and later ones link its files',
  async ([contents]) => {
    const first = task(contents)
    const waiting = task()
    first.arrival.resolve()
    const fetched = await first.files
    const inodes = fetched.map(({ path }) => statSync(path).ino)
    for (const { path } of fetched) rmSync(path)
    for (const other of [waiting, task()]) {
      const files = await other.files
      expect(contentsOf(files)).toEqual(contents)
      expect(files.map(({ bytes }) => bytes)).toEqual(fetched.map(({ bytes }) => bytes))
      expect(files.map(({ path }) => statSync(path).ino)).toEqual(inodes)
      expect(other.fetch).not.toHaveBeenCalled()
    }
  },
)

test('one waiting task takes over from a cancelled one', async () => {
  const first = task()
  await fetching(first)
  const others = [task(), task()]
  first.stop.abort(new Error('cancelled'))
  await expect(first.files).rejects.toThrow('cancelled')
  for (const { arrival } of others) arrival.resolve()
  for (const { files } of others) expect(contentsOf(await files)).toEqual(CONTENTS)
  expect(others.flatMap(({ fetch }) => fetch.mock.calls)).toHaveLength(1)
})

test('a waiting task can be cancelled', async () => {
  const first = task()
  const waiting = task()
  waiting.stop.abort(new Error('cancelled'))
  await expect(waiting.files).rejects.toThrow('cancelled')
  first.arrival.resolve()
  expect(contentsOf(await first.files)).toEqual(CONTENTS)
})

test('after a failed fetch, the waiting tasks try at once, and their retries share again', async () => {
  const failing = [task(), task(), task()]
  await fetching(failing[0]!)
  failing[0]!.arrival.reject(new Error('the holder is gone'))
  await expect(failing[0]!.files).rejects.toThrow('the holder is gone')
  await Promise.all(failing.map(fetching))
  for (const { arrival, files } of failing) {
    arrival.reject(new Error('the holder is gone'))
    await expect(files).rejects.toThrow('the holder is gone')
  }

  const retry = task()
  const other = task()
  retry.arrival.resolve()
  expect(contentsOf(await other.files)).toEqual(CONTENTS)
  expect(other.fetch).not.toHaveBeenCalled()
})

test('a bucket is shared if two tasks read the same map outputs of it', () => {
  const shared = (tasks: number, buckets: number[][], maps?: { start: number; end: number }[]): number[] => [
    ...sharedBuckets({ kind: 'exchange', parent: 0, buckets, ...(maps && { maps }) }, tasks),
  ]
  expect(shared(3, [[0, 1]])).toEqual([0, 1])
  expect(shared(1, [[0, 1]])).toEqual([])
  expect(
    shared(2, [
      [0, 2],
      [1, 2],
    ]),
  ).toEqual([2])
  expect(
    shared(
      2,
      [[0], [0]],
      [
        { start: 0, end: 2 },
        { start: 2, end: 4 },
      ],
    ),
  ).toEqual([])
})
