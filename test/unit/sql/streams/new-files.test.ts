import { afterEach, describe, expect, test, vi } from 'vitest'
import { createLocal, type FileBatch, type NewFilesOptions } from '../../../../src/index.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { CheckpointState } from '../../../../src/sql/streams/checkpoint.machine.ts'
import { NewFiles } from '../../../../src/sql/streams/files/new-files.ts'
import { waitingFiles } from '../../../../src/sql/streams/files/unprocessed.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
})

function inbox(files: Record<string, string> = {}, pattern = '/in') {
  const warnings: string[] = []
  const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  const loop = (options: Partial<NewFilesOptions> = {}) =>
    mesh.newFiles(pattern, { checkpoint: 'c', ...options })
  return {
    mesh,
    warnings,
    loop,
    put: (path: string, text: string) => mesh.fs.put(path, text, { parents: true, overwrite: true }),
    drain: (options?: Partial<NewFilesOptions>) => Array.fromAsync(loop(options), pathsOf),
    interrupt: async (): Promise<FileBatch | undefined> => {
      for await (const batch of loop()) return batch
      return undefined
    },
  }
}

function pathsOf({ files }: FileBatch): string[] {
  return files.map(({ path }) => path)
}

describe('batches', () => {
  test('have each visible file once, oldest first, also one that is late or was empty', async () => {
    vi.useFakeTimers({ toFake: ['Date'] })
    const { put, drain } = inbox({
      '/in/z': '1',
      '/in/y/a': '1',
      '/in/_x': '1',
      '/in/.t/a': '1',
      '/in/e': '',
    })
    vi.advanceTimersByTime(1)
    await put('/in/b', '1')
    expect(await drain()).toEqual([['/in/y/a', '/in/z', '/in/b']])
    expect(await drain()).toEqual([])
    await put('/in/a', '1')
    await put('/in/e', '1')
    expect(await drain()).toEqual([['/in/a', '/in/e']])
  })

  test('are bounded in files and bytes, and share one listing', async () => {
    vi.useFakeTimers({ toFake: ['Date'] })
    const { put, loop } = inbox({
      '/in/a': '12345',
      '/in/b': '1',
      '/in/c': '1',
      '/in/d': '1',
      '/in/e': '123',
    })
    const batches: string[][] = []
    for await (const batch of loop({ maxFiles: 2, maxBytes: 4 })) {
      batches.push(pathsOf(batch))
      await put('/in/later', '1')
    }
    expect(batches).toEqual([['/in/a'], ['/in/b', '/in/c'], ['/in/d', '/in/e']])
  })

  test('come again unchanged after a break, and count as waiting', async () => {
    const { mesh, put, loop, interrupt } = inbox({ '/in/b': '1' })
    const first = await interrupt()
    await put('/in/a', '1')
    const { files } = environmentOf(mesh)
    expect(await waitingFiles(files, (await loadCheckpoint(files, 'c', {}))!, {})).toBe(2)
    expect(await Array.fromAsync(loop())).toMatchObject([first, { paths: ['/in/a'], txn: { txnVersion: 1 } }])
  })

  test('are followed until the signal', async () => {
    const { put, loop, warnings } = inbox()
    const stop = new AbortController()
    const batches = loop({ follow: true, signal: stop.signal })
    await put('/in/a', '1')
    expect((await batches.next()).value?.paths).toEqual(['/in/a'])
    await put('/in/b', '1')
    expect((await batches.next()).value?.paths).toEqual(['/in/b'])
    stop.abort(new Error('enough'))
    await expect(batches.next()).rejects.toThrow('enough')
    expect(warnings).toEqual([])
  })

  test('end at a million processed files', async () => {
    const environment = environmentOf(inbox({ '/in/a': '1' }).mesh)
    const source = await NewFiles.create(environment, '/in', { checkpoint: 'c' })
    const full = new CheckpointState({
      id: '',
      source: source.origin,
      lease: '',
      batch: 0,
      remaining: 0,
      tables: [],
    })
    Object.defineProperty(full.files, 'size', { value: 1_000_000 })
    await expect(Array.fromAsync(await source.scan(full, {}))).rejects.toThrow('pass cleanSource')
  })
})

describe('a processed file', () => {
  test('that has changed stops the loop, unless it is to be ignored or reloaded', async () => {
    const { mesh, put, drain } = inbox({ '/in/a': '1', '/in/b': '1' })
    await drain()
    await mesh.fs.append('/in/a', '2')
    await put('/in/b', '2')
    await expect(drain()).rejects.toMatchObject({
      code: 'SOURCE_CHANGED',
      message: expect.stringMatching(/\/in\/a .*onChange/),
    })
    expect(await drain({ onChange: 'ignore' })).toEqual([])
    expect(await drain({ onChange: 'reload' })).toEqual([['/in/a', '/in/b']])
    expect(await drain()).toEqual([])
  })

  test('stays processed after a rename, unlike a copy', async () => {
    const { mesh, put, drain, warnings } = inbox({ '/in/a.tmp': '1' })
    await drain()
    await mesh.fs.mv('/in/a.tmp', '/in/a')
    await put('/in/copy', '1')
    expect(await drain()).toEqual([['/in/copy']])
    expect([await drain(), warnings]).toEqual([[], []])
  })

  test('frees its name for a new file when a log is rotated', async () => {
    const { mesh, put, drain } = inbox({ '/in/log': '1', '/in/log.1': '0' })
    await drain()
    await mesh.fs.mv('/in/log.1', '/in/log.2')
    await mesh.fs.mv('/in/log', '/in/log.1')
    await put('/in/log', '2')
    expect(await drain()).toEqual([['/in/log']])
    expect(await drain()).toEqual([])
  })

  test('may be deleted and restored, which is recorded once', async () => {
    const { mesh, put, drain } = inbox({ '/in/a': '1', '/in/b': '1' })
    const recorded = async () =>
      (await loadCheckpoint(environmentOf(mesh).files, 'c', {}))!.files.get('/in/a')!
    await drain()
    const before = await recorded()
    await mesh.fs.rm('/in/a')
    expect(await drain()).toEqual([])
    await put('/in/a', '1')
    expect(await drain()).toEqual([])
    expect((await recorded()).stamp).not.toBe(before.stamp)
  })
})

describe('a file of an unfinished batch', () => {
  test('cannot be read in another version, until the batch is closed', async () => {
    const { mesh, put, loop } = inbox({ '/in/a*': '1', '/in/b': '1', '/in/c': '1' })
    for await (const { paths } of loop()) {
      await put('/in/a*', '2')
      await mesh.fs.rm('/in/b')
      await put('/in/c', '1')
      await expect(mesh.textFile(paths[0]!).count()).rejects.toMatchObject({ code: 'SOURCE_CHANGED' })
      await expect(mesh.binaryFiles(paths[1]!).count()).rejects.toThrow(/\/in\/b.*skipChanged/)
      expect(await mesh.textFile(paths[2]!).collect()).toEqual(['1'])
      break
    }
    expect(await mesh.textFile('/in/a\\*').collect()).toEqual(['2'])
  })

  test.each([
    { moved: ['a'], left: [['/in/b']] },
    { moved: ['a', 'b'], left: [] },
  ])('that was archived can be skipped: $moved', async ({ moved, left }) => {
    const { mesh, drain, interrupt, warnings } = inbox({ '/in/a': '1', '/in/b': '1' })
    await interrupt()
    for (const name of moved) await mesh.fs.mv(`/in/${name}`, `/${name}`)
    await expect(drain()).rejects.toThrow(/\/in\/a.*skipChanged/)
    expect(await drain({ skipChanged: true })).toEqual(left)
    expect(warnings[0]).toMatch(/skips .*\/in\/a.*count as new/)
    expect(await drain()).toEqual([])
  })
})

describe('the pattern', () => {
  test('causes a warning only if its directory is missing', async () => {
    const { mesh, drain, warnings } = inbox({}, '/in/*.csv')
    await drain()
    await mesh.fs.mkdir('/in')
    await drain()
    expect(warnings).toEqual(['newFiles() finds no /in, so it has no files'])
  })

  test('needs options', async () => {
    await expect(inbox().mesh.newFiles('/in', undefined!).next()).rejects.toThrow('checkpoint is a name')
  })

  test.each([
    ['https://example.com/a?secret', {}, 'cannot list https://example.com/a:'],
    ['in/*', {}, 'cannot list in/*'],
    ['/a,/b', {}, 'takes one pattern'],
    ['file://in/*', {}, 'names another machine'],
    ['file:in', {}, 'a submitted program'],
    ['/in', { onChange: 'skip' }, 'onChange is'],
    ['/in', { skipChanged: 1 }, 'skipChanged is'],
    ['/in', { validate: true }, 'validate is a function'],
    ['/in', { cleanSource: true }, 'cleanSource is'],
    ['/in', { cleanSource: 'archive' }, 'needs the option archiveDirectory'],
    ['/in', { cleanSource: 'delete', archiveDirectory: '/old' }, "needs cleanSource: 'archive'"],
    ['/in', { cleanSource: 'archive', archiveDirectory: 's3://b/old' }, 'must both be'],
    ['/in', { cleanSource: 'archive', archiveDirectory: 'old' }, 'is not a path'],
    ['/in', { cleanSource: 'archive', archiveDirectory: '/in/old' }, 'overlaps the pattern'],
    ['/in/**/*.csv', { cleanSource: 'archive', archiveDirectory: '/in/a/old/' }, 'overlaps the pattern'],
    ['/{a,o*}/*', { cleanSource: 'archive', archiveDirectory: '/x/../old' }, 'overlaps the pattern'],
    ['/**/*.parquet', { cleanSource: 'delete' }, 'the files of tables'],
    ['/in', { checkpoint: undefined }, 'checkpoint is a name'],
  ])('%s with %j is refused', async (pattern, options: object, message) => {
    vi.stubEnv('SHOAL_RUN_ID', 'run')
    await expect(inbox({}, pattern).drain(options)).rejects.toThrow(message)
  })
})
