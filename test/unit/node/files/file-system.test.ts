import { createHash } from 'node:crypto'
import { chmod, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { once } from 'node:events'
import { join } from 'node:path'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import * as fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { seededRandom, ShoalError } from '../../../../src/base/index.ts'
import { FileSystem } from '../../../../src/node/files/file-system.ts'
import { scanLocal } from '../../../../src/node/files/local/local-tree.ts'
import { uploadTrees } from '../../../../src/node/files/upload-tree.ts'
import { bytesOf, chunked, DhtMesh, eventually } from '../../../support/dht/dht-mesh.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

let mesh: DhtMesh
let fs: FileSystem
beforeEach(async () => {
  mesh = await DhtMesh.start(['ada', 'bob', 'cyd'], {
    replicaStallMs: 3_000,
    lateReplicaMs: 3_000,
    recordMs: 0,
  })
  fs = new FileSystem(mesh.port('ada'), { random: seededRandom(7) })
})
afterEach(async () => mesh[Symbol.asyncDispose]())

async function put(path: string, content: string | Uint8Array, options = {}): Promise<void> {
  await fs.put(path, chunked(Buffer.from(content)), { parents: true, ...options })
}

function patterned(length: number): Buffer {
  return Buffer.from(Uint8Array.from({ length }, (_, at) => (at * 31 + (at >> 8)) & 0xff))
}

describe('globs', () => {
  it('expand to existing paths, sorted and without duplicates', async () => {
    for (const path of ['/d/a.csv', '/d/b.csv', '/d/b.txt', '/e/a.csv', '/e/x/a.csv']) await put(path, '1')
    const glob = async (pattern: string): Promise<string[]> =>
      (await fs.glob(pattern)).map(({ path }) => path)
    expect(await glob('/d/*.csv')).toEqual(['/d/a.csv', '/d/b.csv'])
    expect(await glob('/*/a.csv')).toEqual(['/d/a.csv', '/e/a.csv'])
    expect(await glob('/?/{a,b}.{csv,txt}')).toEqual(['/d/a.csv', '/d/b.csv', '/d/b.txt', '/e/a.csv'])
    expect(await glob('/{d,d,nope}/a*')).toEqual(['/d/a.csv'])
    expect(await glob('/e/*/*')).toEqual(['/e/x/a.csv'])
    expect(await glob('/d/')).toEqual(['/d'])
    // A pattern below a file matches nothing, and is not an error.
    expect(await glob('/d/{a.csv/*,b.txt}')).toEqual(['/d/b.txt'])
    await expect(glob('/d/*.parquet')).rejects.toMatchObject({
      code: 'NOT_FOUND',
      message: expect.stringMatching(/matches/),
    })
    await expect(glob('d/*')).rejects.toMatchObject({ code: 'INVALID_PATH' })
  })

  it('an escaped star matches only a literal star', async () => {
    await put('/s/*', 'star')
    await put('/s/other', 'other')
    expect((await fs.glob('/s/\\*')).map(({ name }) => name)).toEqual(['*'])
    expect((await fs.glob('/s/*')).length).toBe(2)
  })

  it('walk yields each directory before its contents', async () => {
    for (const path of ['/w/b/1', '/w/a/2', '/w/c']) await put(path, '1')
    const seen: string[] = []
    for await (const { path } of fs.walk('/w')) seen.push(path)
    expect(seen).toEqual(['/w/a', '/w/a/2', '/w/b', '/w/b/1', '/w/c'])
    for await (const entry of fs.walk('/w/c')) expect.unreachable(entry.path)
  })
})

describe('checksum', () => {
  it('depends only on the content, and equals its SHA-256', async () => {
    let files = 0
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 300 }),
        fc.integer({ min: 1, max: 400 }),
        fc.constantFrom('lines', 'csv', 'binary'),
        async (bytes, partitionBytes, format) => {
          const path = `/c${files++}`
          await put(path, bytes, { partitionBytes, format })
          const { value, sizeBytes } = await fs.checksum(path)
          expect(value).toBe(createHash('sha256').update(bytes).digest('hex'))
          expect(sizeBytes).toBe(bytes.length)
        },
      ),
      { numRuns: 15 },
    )
  })
})

describe('text', () => {
  const content = 'one\ntwo\n'.repeat(5_000)
  it.each([
    ['gzip', gzipSync(content)],
    ['two gzip members', Buffer.concat([gzipSync(content.slice(0, 100)), gzipSync(content.slice(100))])],
    ['zstd', zstdCompressSync(content)],
    ['plain', Buffer.from(content)],
  ])('decodes %s content', async (_name, bytes) => {
    await put('/packed', bytes, { format: 'binary', partitionBytes: 1_000 })
    expect((await bytesOf(fs.text('/packed'))).toString()).toBe(content)
  })

  it('returns content shorter than any magic number unchanged', async () => {
    for (const short of ['', 'a', '\x1f']) {
      await put('/short', short, { overwrite: true })
      expect((await bytesOf(fs.text('/short'))).toString()).toBe(short)
    }
  })

  it('fails with BAD_CONTENT for a corrupt or truncated gzip file', async () => {
    const damaged = gzipSync(patterned(10_000))
    damaged.fill(0x55, 100)
    await put('/damaged', damaged)
    await expect(bytesOf(fs.text('/damaged'))).rejects.toMatchObject({
      code: 'BAD_CONTENT',
      message: expect.stringMatching(/begins as gzip/),
    })
    await put('/cut', gzipSync(content).subarray(0, 60))
    await expect(bytesOf(fs.text('/cut'))).rejects.toMatchObject({ code: 'BAD_CONTENT' })
  })

  it('fails with NOT_FOUND, not BAD_CONTENT, for a missing file', async () => {
    await expect(bytesOf(fs.text('/nope'))).rejects.toMatchObject({ code: 'NOT_FOUND' })
  })
})

describe('copies inside the mesh', () => {
  it('are partitioned and replicated like the original by default', async () => {
    await put('/from', 'a\nb\nc\n', { partitionBytes: 2, format: 'csv', replication: 2 })
    await fs.cp('/from', '/to')
    expect(await fs.stat('/to')).toMatchObject({ partitions: 3, format: 'csv', replication: 2 })
    await fs.cp('/from', '/whole', { partitionBytes: 100 })
    expect(await fs.stat('/whole')).toMatchObject({ partitions: 1 })
    await expect(fs.cp('/from', '/to')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
  })

  it('of directories are recursive, and include empty directories', async () => {
    for (const path of ['/t/a/1', '/t/a/2', '/t/3']) await put(path, path)
    await fs.mkdir('/t/empty')
    await fs.cpTree('/t', '/u')
    const seen: string[] = []
    for await (const { path } of fs.walk('/u')) seen.push(path)
    expect(seen).toEqual(['/u/3', '/u/a', '/u/a/1', '/u/a/2', '/u/empty'])
    expect((await bytesOf(fs.get('/u/a/2'))).toString()).toBe('/t/a/2')
    await expect(fs.cpTree('/t', '/t/a/below')).rejects.toMatchObject({ code: 'INVALID_PATH' })
  })
})

describe('following a file', () => {
  it('reports that the file was replaced or removed', async () => {
    await put('/log', 'one\n')
    const stop = new AbortController()
    const seen: string[] = []
    const following = (async () => {
      for await (const event of fs.follow('/log', { start: 0, pollMs: 5, signal: stop.signal })) {
        seen.push(event.type === 'bytes' ? Buffer.from(event.bytes).toString() : event.type)
        if (seen.at(-1) === 'one\n') await put('/log', 'two\n', { overwrite: true })
        if (seen.at(-1) === 'two\n') await fs.rm('/log')
        if (seen.at(-1) === 'gone') await put('/log', 'three\n')
        if (seen.at(-1) === 'three\n') stop.abort(new Error('enough'))
      }
    })()
    await expect(following).rejects.toThrow('enough')
    expect(seen).toEqual(['one\n', 'replaced', 'two\n', 'gone', 'three\n'])
  })

  it('yields appended bytes without reporting the file as replaced', async () => {
    await put('/grows', 'one\n')
    const stop = new AbortController()
    let seen = ''
    const following = (async () => {
      for await (const event of fs.follow('/grows', { pollMs: 5, signal: stop.signal })) {
        expect(event.type).toBe('bytes')
        if (event.type === 'bytes') seen += Buffer.from(event.bytes).toString()
        if (seen.endsWith('three\n')) stop.abort(new Error('enough'))
      }
    })()
    await fs.append('/grows', chunked(Buffer.from('two\n')))
    await fs.append('/grows', chunked(Buffer.from('three\n')))
    await expect(following).rejects.toThrow('enough')
    expect(seen).toMatch(/^(two\n)?three\n$/)
  })

  it('fails with NOT_FOUND if the file does not exist', async () => {
    await expect(fs.follow('/nope').next()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  })
})

describe('uploads', () => {
  it('fail over to another peer when the receiving peer dies, and lose no bytes', async () => {
    await using folder = await tempFolder('upload')
    const local = join(folder.path, 'big.bin')
    const bytes = patterned(3 * 2 ** 20)
    await writeFile(local, bytes)
    let sent = 0
    let retries = 0
    const stored = await fs.upload(local, '/big.bin', {
      format: 'binary',
      partitionBytes: 2 ** 19,
      onBytes: step => {
        sent += step
        if (sent > 2 ** 21 && !mesh.isDead('ada')) mesh.kill('ada')
      },
      onRetry: () => retries++,
    })
    expect(retries).toBeGreaterThan(0)
    expect(stored.bytes).toBe(bytes.length)
    expect(sent).toBe(bytes.length)
    expect((await bytesOf(new FileSystem(mesh.port('bob')).get('/big.bin'))).equals(bytes)).toBe(true)
  })

  it('resume after an interruption, even from another client, and skip a finished file', async () => {
    await using folder = await tempFolder('upload')
    const local = join(folder.path, 'big.bin')
    const bytes = patterned(600_000)
    await writeFile(local, bytes)
    const options = { format: 'binary', partitionBytes: 5_000, resume: true } as const
    const stop = new AbortController()
    const cut = fs.upload(local, '/big.bin', { ...options, signal: stop.signal })
    await eventually(
      'some of it to be recorded',
      () => (mesh.namespace.openWritesAt('/big.bin')[0]?.blocks.length ?? 0) > 5,
    )
    stop.abort(new Error('cut'))
    await expect(cut).rejects.toThrow()
    const [open] = mesh.namespace.openWritesAt('/big.bin')
    const keptBytes = open!.blocks.length * 5_000
    expect(keptBytes).toBeGreaterThan(0)

    const other = new FileSystem(mesh.port('bob'))
    const stored = await other.upload(local, '/big.bin', options)
    expect(stored).toMatchObject({
      resumedAt: expect.toSatisfy((at: number) => at >= keptBytes),
      bytes: bytes.length,
    })
    expect((await bytesOf(other.get('/big.bin'))).equals(bytes)).toBe(true)
    expect(await other.upload(local, '/big.bin', options)).toMatchObject({ unchanged: true })

    await writeFile(local, Buffer.alloc(600_000, 1))
    await expect(other.upload(local, '/big.bin', options)).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
  })

  it.each([
    ['a small file', 100_000],
    ['a resumable file', 2 ** 20],
  ])('of %s outlast an election, during which no attempt can be settled', async (_what, sizeBytes) => {
    await using folder = await tempFolder('upload')
    const local = join(folder.path, 'file')
    await writeFile(local, patterned(sizeBytes))
    let [sent, retries] = [0, 0]
    mesh.quorum = false
    await fs.upload(local, '/file', {
      onBytes: step => (sent += step),
      onRetry: () => (mesh.quorum = ++retries === 2),
    })
    expect([sent, retries]).toEqual([sizeBytes, 2])
    expect((await bytesOf(fs.get('/file'))).equals(patterned(sizeBytes))).toBe(true)
  })

  it('recognize their own file if a lost attempt commits just before the next one resumes', async () => {
    await using folder = await tempFolder('upload')
    const local = join(folder.path, 'file')
    await writeFile(local, patterned(2 ** 20))
    const { ports } = mesh.peer('ada')
    const propose = ports.propose.bind(ports)
    const late: Parameters<typeof propose>[0][] = []
    ports.propose = async (command, options) => {
      if (command.type === 'begin-file') for (const commit of late.splice(0)) mesh.apply(commit)
      if (command.type !== 'commit-file') return await propose(command, options)
      late.push(command)
      throw new ShoalError('CONNECTION_LOST', { peer: 'bob' })
    }
    const stored = await fs.upload(local, '/file', { format: 'binary', partitionBytes: 2 ** 17 })
    expect(stored).toMatchObject({ bytes: 2 ** 20, unchanged: true })
  })

  it('from stdin reject the resume option, with the reason', async () => {
    await expect(fs.upload('-', '/x', { resume: true })).rejects.toMatchObject({
      code: 'LOCAL_FILE',
      message: expect.stringMatching(/read only once/),
    })
  })

  it('are not retried after a permanent error', async () => {
    await using folder = await tempFolder('upload')
    const local = join(folder.path, 'small')
    await writeFile(local, 'x')
    await put('/there', 'y')
    let retries = 0
    const refused = fs.upload(local, '/there', { onRetry: () => retries++ })
    await expect(refused).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await expect(fs.upload(join(folder.path, 'no'), '/x')).rejects.toMatchObject({ code: 'LOCAL_FILE' })
    expect(retries).toBe(0)
    expect((await bytesOf(fs.get('/there'))).toString()).toBe('y')
  })
})

describe('trees', () => {
  it('round-trip through upload and download; symlinks and sockets are skipped and reported', async () => {
    await using folder = await tempFolder('tree')
    const root = join(folder.path, 'tree')
    await mkdir(join(root, 'sub', 'deep'), { recursive: true })
    await mkdir(join(root, 'empty'))
    for (let i = 0; i < 30; i++) await writeFile(join(root, 'sub', `${i}.txt`), `file ${i}\n`)
    await writeFile(join(root, 'sub', 'deep', 'ünï*code'), 'x')
    await writeFile(join(root, 'zero'), '')
    await symlink('/etc/passwd', join(root, 'link'))
    const server = createServer().listen(join(root, 'socket'))
    await once(server, 'listening')
    try {
      const tree = await scanLocal(root)
      expect(tree.skipped).toEqual([
        { local: join(root, 'link'), what: 'a link' },
        { local: join(root, 'socket'), what: 'a socket' },
      ])
      await uploadTrees(fs, [tree], '/stored')
    } finally {
      server.close()
    }
    expect(await fs.usage('/stored')).toMatchObject({ files: 32, directories: 3 })
    await fs.downloadTree('/stored', join(folder.path, 'back'))
    const names = (await readdir(join(folder.path, 'back'), { recursive: true })).sort()
    const expected = (await readdir(root, { recursive: true })).filter(name => !/^(link|socket)$/.test(name))
    expect(names).toEqual(expected.sort())
    expect(await readFile(join(folder.path, 'back', 'sub', '7.txt'), 'utf8')).toBe('file 7\n')
  })

  it('are uploaded into an existing directory by name; several trees require such a directory', async () => {
    await using folder = await tempFolder('tree')
    for (const name of ['one', 'two']) {
      await mkdir(join(folder.path, name))
      await writeFile(join(folder.path, name, 'f'), name)
    }
    const trees = await Promise.all(['one', 'two'].map(name => scanLocal(join(folder.path, name))))
    await expect(uploadTrees(fs, trees, '/in')).rejects.toMatchObject({ code: 'NOT_FOUND' })
    await fs.mkdir('/in')
    await uploadTrees(fs, trees, '/in')
    expect((await fs.glob('/in/*/f')).map(({ path }) => path)).toEqual(['/in/one/f', '/in/two/f'])
    await put('/file', 'x')
    await expect(uploadTrees(fs, trees, '/file')).rejects.toMatchObject({ code: 'NOT_A_DIRECTORY' })
  })

  it('a file that fails to upload is reported, and the others are still stored', async () => {
    await using folder = await tempFolder('tree')
    const root = join(folder.path, 't')
    await mkdir(root)
    for (const name of ['a', 'b', 'c']) await writeFile(join(root, name), name)
    await put('/t/b', 'mine')
    const failed: string[] = []
    const files: string[] = []
    await fs.uploadTree(root, '/', {
      onFailed: (local, error) => failed.push(`${local}: ${(error as { code: string }).code}`),
      onFile: ({ path }) => files.push(path),
    })
    expect(failed).toEqual([`${join(root, 'b')}: ALREADY_EXISTS`])
    expect(files.sort()).toEqual(['/t/a', '/t/c'])
    await expect(fs.uploadTree(root, '/')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
  })

  it('upload reports entries that cannot be read or stored, and stores the rest', async () => {
    await using folder = await tempFolder('tree')
    await chmod(folder.path, 0o755)
    const root = join(folder.path, 'home')
    for (const name of ['.snapshot', 'closed', 'notes', 'taken']) {
      await mkdir(join(root, name), { recursive: true })
      if (name !== 'taken') await writeFile(join(root, name, 'page'), name)
    }
    await chmod(join(root, 'closed'), 0)
    // A Mac's file system refuses names that are not UTF-8.
    const latin1 = await writeFile(Buffer.concat([Buffer.from(`${root}/caf`), Buffer.from([0xe9])]), '').then(
      () => ['caf\uFFFD'],
      error => (error.code === 'EILSEQ' ? [] : Promise.reject(error)),
    )
    await put('/home/taken', 'a file of the mesh where a directory is to go')
    const failed = new Map<string, string>()
    const tree = await asNobody(() => scanLocal(root))
    await uploadTrees(fs, [tree], '/', {
      onFailed: (local, error) => failed.set(local.slice(root.length + 1), (error as Error).message),
    })
    expect([...failed.keys()].sort()).toEqual(['.snapshot/page', ...latin1, 'closed', 'taken'])
    for (const name of latin1) expect(failed.get(name)).toMatch(/not UTF-8/)
    expect(failed.get('closed')).toMatch(/permission denied/)
    expect((await fs.usage('/home/notes')).files).toBe(1)
    // Without onFailed, the first failure is thrown before anything is stored.
    await expect(uploadTrees(fs, [tree], '/other')).rejects.toMatchObject({ code: 'LOCAL_FILE' })
    await expect(fs.stat('/other')).rejects.toMatchObject({ code: 'NOT_FOUND' })
  })

  it('download reports each unwritable local path once, and fetches the rest', async () => {
    await using folder = await tempFolder('tree')
    for (const path of ['/t/a/1', '/t/a/deep/2', '/t/b', '/t/z']) await put(path, path)
    await writeFile(join(folder.path, 'a'), 'a file where a folder is to go')
    await mkdir(join(folder.path, 'b'))
    const failed: string[] = []
    await fs.downloadTree('/t', folder.path, { onFailed: path => failed.push(path) })
    expect(failed.sort()).toEqual(['/t/a', '/t/b'])
    expect(await readFile(join(folder.path, 'z'), 'utf8')).toBe('/t/z')
    await expect(fs.downloadTree('/t', folder.path)).rejects.toMatchObject({ code: 'LOCAL_FILE' })
  })

  it.each([
    ['m'.repeat(255), false],
    ['ж'.repeat(127), false],
    ['ж'.repeat(127), true],
  ])('a file with a maximum-length name can be downloaded (%s, resumed: %s)', async (name, resume) => {
    await using folder = await tempFolder('tree')
    await put(`/long/${name}`, 'long')
    await fs.downloadTree('/long', folder.path, { resume })
    expect(await readdir(folder.path)).toEqual([name])
  })
})

/** Root can read everything, so tests that run as root switch to an unprivileged user. */
async function asNobody<T>(work: () => Promise<T>): Promise<T> {
  if (process.getuid?.() !== 0) return await work()
  process.seteuid!(65_534)
  try {
    return await work()
  } finally {
    process.seteuid!(0)
  }
}

describe('a download that was interrupted', () => {
  const bytes = patterned(10_000)
  const parts = async (folder: string): Promise<string[]> =>
    (await readdir(folder)).filter(name => name.endsWith('.part'))

  it.each([
    [
      'resumes after the partitions that are already downloaded',
      (draft: Buffer) => draft.subarray(0, 3_500),
      3_000,
    ],
    ['discards a partial file with wrong content', (draft: Buffer) => Buffer.alloc(draft.length, 1), 0],
    ['keeps the partitions before the first corrupt one', (draft: Buffer) => draft.fill(1, 2_500), 2_000],
    ['accepts a partial file that is too long', (draft: Buffer) => Buffer.concat([draft, draft]), 10_000],
  ])('%s', async (_claim, damage, keptBytes) => {
    await using folder = await tempFolder('download')
    const local = join(folder.path, 'f')
    await put('/f', bytes, { format: 'binary', partitionBytes: 1_000 })
    const { fileId } = await fs.locate('/f')
    await writeFile(`${local}.${fileId.slice(0, 8)}.part`, damage(Buffer.from(bytes)))
    let fetched = 0
    const got = await fs.download('/f', local, { resume: true, onBytes: step => (fetched += step) })
    expect(got.resumedAt ?? 0).toBe(keptBytes)
    expect(fetched).toBe(bytes.length)
    expect((await readFile(local)).equals(bytes)).toBe(true)
    expect(await parts(folder.path)).toEqual([])
  })

  it('keeps its partial file, which is not reused for another version of the file', async () => {
    await using folder = await tempFolder('download')
    const local = join(folder.path, 'f')
    await put('/f', bytes, { format: 'binary', partitionBytes: 1_000 })
    const stop = new AbortController()
    let seen = 0
    const cut = fs.download('/f', local, {
      resume: true,
      signal: stop.signal,
      onBytes: step => {
        seen += step
        if (seen >= 5_000) stop.abort(new Error('cut'))
      },
    })
    await expect(cut).rejects.toThrow('cut')
    expect(await parts(folder.path)).toHaveLength(1)
    await put('/f', Buffer.alloc(500, 'x'), { overwrite: true })
    await fs.download('/f', local, { resume: true })
    expect((await readFile(local)).equals(Buffer.alloc(500, 'x'))).toBe(true)
  })
})
