import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import type { FileSystem } from '../../../../src/node/files/file-system.ts'
import { BundleCache } from '../../../../src/node/packages/bundle-cache.ts'
import { BundleSweeper } from '../../../../src/node/packages/bundle-sweeper.ts'
import {
  BundleUploader,
  pinBundle,
  type BundleUploaderOptions,
} from '../../../../src/node/packages/bundle-uploader.ts'
import { BUNDLES } from '../../../../src/node/packages/config.ts'
import { Packages, type Bundle, type Plan } from '../../../../src/rdd/index.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { PackageFolder } from '../../../support/closure/package-folder.ts'

let mesh: InProcessMesh
let fs: FileSystem
let folder: PackageFolder
let closing: AbortController
let caches: BundleCache[]

beforeAll(async () => {
  mesh = await InProcessMesh.start(1)
  fs = mesh.peers[0]!.mesh.fs
})
afterAll(() => mesh[Symbol.asyncDispose]())
beforeEach(() => {
  folder = new PackageFolder()
  closing = new AbortController()
  caches = []
  vi.stubEnv('XDG_CACHE_HOME', join(folder.directory, 'cache'))
})
afterEach(async () => {
  closing.abort()
  await Promise.all(caches.map(cache => cache.close()))
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  folder[Symbol.dispose]()
  await fs.rm('/.packages', { recursive: true, skipTrash: true }).catch(() => undefined)
})

const rootOf = (name: string): string => join(realpathSync(folder.directory), 'node_modules', name)
const archives = async (): Promise<string[]> => (await fs.ls(BUNDLES.archives)).map(({ path }) => path)

function planOf(...names: string[]): Plan {
  const packages = names.map(name => ({ name, root: rootOf(name) }))
  return { version: 2, nodes: [], closures: [new Uint8Array()], action: { kind: 'collect' }, packages }
}

function program(options: Partial<BundleUploaderOptions> = {}): BundleUploader {
  return new BundleUploader(fs, { packages: [], files: [], onProgress: () => {}, ...options })
}

async function bundleOf(...names: string[]): Promise<Bundle> {
  return (await program().bundleFor(planOf(...names), {}))!
}

function peerCache(diskBytes?: number): BundleCache {
  const cache = new BundleCache({
    directory: join(folder.directory, 'peer'),
    packages: new Packages(import.meta.dirname),
    peer: { id: 'id', name: 'p1' },
    readFile: (path, signal) => fs.get(path, { signal }),
    diskBytes,
    diskReserveBytes: 0,
    signal: closing.signal,
  })
  caches.push(cache)
  return cache
}

test("a program's bundle accumulates packages across jobs, and a plan that needs none gets no bundle", async () => {
  for (const name of ['a', 'b']) folder.install(name, {}, {})
  const uploader = program()
  expect(await uploader.bundleFor(planOf(), {})).toBeUndefined()
  const [a, both] = await Promise.all([
    uploader.bundleFor(planOf('a'), {}),
    uploader.bundleFor(planOf('b'), {}),
  ])
  expect(a).not.toEqual(both)
  expect(both).toEqual(await bundleOf('b', 'a'))
  const calls = [vi.spyOn(fs, 'ls'), vi.spyOn(fs, 'touch')]
  expect(await uploader.bundleFor(planOf('a'), {})).toEqual(both)
  for (const call of calls) expect(call).not.toHaveBeenCalled()
  expect(await uploader.bundleFor(planOf(), {})).toBeUndefined()
  const named = program({ files: [folder.write('words.txt', '')] })
  expect(await named.bundleFor({ ...planOf(), closures: [] }, {})).toBeUndefined()
  expect(await named.bundleFor(planOf(), {})).toBeDefined()
})

test('the next program packs a package again only when it has changed', async () => {
  folder.install('a', {}, { 'lib/index.js': 'one' })
  const first = await bundleOf('a')
  const local = join(folder.directory, 'cache/shoal/packages')
  const packed = (): string[] => readdirSync(local).filter(name => name.endsWith('.zst'))
  for (const name of packed()) rmSync(join(local, name))
  expect(await bundleOf('a')).toEqual(first)
  expect(packed()).toEqual([])
  folder.write('node_modules/a/lib/index.js', 'patched')
  expect(await bundleOf('a')).not.toEqual(first)
})

test('files arrive with their names, bytes and executable bits, and an edit uploads no large file again', async () => {
  const long = `${'ü'.repeat(100)}/${'n'.repeat(200)} @x.js`
  folder.install('a', {}, { [long]: 'long', '@at': '', 'dist/node_modules/x.js': 'deep', run: '#!/bin/sh' })
  chmodSync(join(rootOf('a'), 'run'), 0o755)
  const model = randomBytes(3 * BUNDLES.ownArchiveBytesMin + 1)
  const files = [folder.write('data/model.bin', ''), folder.write('data/words.txt', 'one')]
  writeFileSync(files[0]!, model)
  let uploaded = 0
  const uploader = program({ files, onProgress: ({ sizeBytes }) => (uploaded = sizeBytes) })
  const { root } = await peerCache().acquire((await uploader.bundleFor(planOf('a'), {}))!, [], closing.signal)
  const sent = join(root, rootOf('a'))
  expect([long, '@at', 'dist/node_modules/x.js'].map(path => readFileSync(join(sent, path), 'utf8'))).toEqual(
    ['long', '', 'deep'],
  )
  expect(statSync(join(sent, 'run')).mode & 0o300).toBe(0o100)
  expect(readFileSync(join(root, files[0]!)).equals(model)).toBe(true)
  expect(uploaded).toBeGreaterThan(model.length)

  folder.write('data/words.txt', 'one more')
  await uploader.bundleFor(planOf('a'), {})
  expect(uploaded).toBeLessThan(1_000)
})

test('a native add-on built for another platform is rejected with an error that names the package', async () => {
  folder.install('compiled', {}, { 'build/Release/addon.node': '' })
  const machO = Buffer.concat([
    Buffer.from('cffaedfe0c000001', 'hex'),
    Buffer.alloc(64),
    Buffer.from('napi_'),
  ])
  writeFileSync(join(rootOf('compiled'), 'build/Release/addon.node'), machO)
  const checked = peerCache().check(await bundleOf('compiled'), planOf('compiled').packages!)
  await expect(checked).rejects.toThrow(
    /"compiled" 1\.0\.0 does not run on peer p1 .*compiled for darwin-arm64/,
  )
})

test('upload progress is shown on a TTY, but not when the bundle is already uploaded', async () => {
  folder.install('a', {}, {})
  const { isTTY } = process.stderr
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  process.stderr.isTTY = true
  try {
    await program({ onProgress: undefined }).bundleFor(planOf('a'), {})
    expect(write.mock.calls.join()).toMatch(/packing.*uploading.*uploaded \d+ B of packages and files\n$/s)
    write.mockClear()
    await program({ onProgress: undefined }).bundleFor(planOf('a'), {})
    expect(write).not.toHaveBeenCalled()
  } finally {
    process.stderr.isTTY = isTTY
  }
})

test('a peer rejects a corrupt archive, and the next program replaces it despite a corrupt local copy', async () => {
  folder.install('a', {}, { 'index.js': 'good' })
  const bundle = await bundleOf('a')
  const [path = ''] = await archives()
  await fs.put(path, 'bad', { overwrite: true })
  const cache = peerCache()
  await expect(cache.acquire(bundle, [], closing.signal)).rejects.toThrow(
    `${path} cannot be unpacked: its content does not match`,
  )

  await fs.rm(path, { skipTrash: true })
  await expect(cache.acquire(bundle, [], closing.signal)).rejects.toThrow(
    'has been removed; run the program again',
  )
  const local = join(folder.directory, 'cache/shoal/packages')
  for (const name of readdirSync(local)) if (name.endsWith('.zst')) writeFileSync(join(local, name), 'bad')
  const { root } = await cache.acquire(await bundleOf('a'), [], closing.signal)
  expect(readFileSync(join(root, rootOf('a'), 'index.js'), 'utf8')).toBe('good')
})

test('a peer evicts a bundle only when its job is over, and refuses one above its limit', async () => {
  for (const name of ['a', 'b']) folder.install(name, {}, { 'index.js': name.repeat(60_000) })
  const [a, b] = [await bundleOf('a'), await bundleOf('b')]
  const cache = peerCache(100_000)
  await expect(cache.check(await bundleOf('a', 'b'), [])).rejects.toMatchObject({ code: 'TOO_LARGE' })

  const job = new AbortController()
  const first = await cache.acquire(a, [], job.signal)
  await cache.check(b, [])
  const waiting = cache.acquire(b, [], closing.signal)
  expect(await cache.acquire(a, [], job.signal)).toEqual(first)
  expect(existsSync(first.root)).toBe(true)
  job.abort()
  const second = await waiting
  expect([existsSync(first.root), existsSync(second.root)]).toEqual([false, true])
  expect(readdirSync(join(folder.directory, 'peer')), 'one archive and its layout').toHaveLength(2)

  await peerCache().open()
  await expect
    .poll(() => readdirSync(join(folder.directory, 'peer')), { message: 'a new process starts empty' })
    .toEqual([])
})

test("a starting peer does not delete an operator's files from its bundle directory", async () => {
  const installed = folder.write('peer/node_modules/own/index.js', '')
  folder.write('peer/0123456789ab/left-over.js', '')
  const cache = peerCache()
  await cache.open()
  await cache.close()
  expect(readdirSync(join(folder.directory, 'peer'))).toEqual(['node_modules'])
  expect(existsSync(installed)).toBe(true)
})

test('the leader removes old bundles, except those of running and detached jobs', async () => {
  for (const name of ['old', 'used', 'running', 'detached']) folder.install(name, {}, {})
  const [old, used, running, detached] = [
    await bundleOf('old'),
    await bundleOf('used'),
    await bundleOf('running'),
    await bundleOf('detached'),
  ]
  for (const { path } of [old, used, running, detached]) await fs.touch(path, { modifiedMs: 1 })
  await bundleOf('used')
  const pinned = await pinBundle(fs, detached, '/.jobs/job-1', {})
  const sweeper = new BundleSweeper({ files: fs, running: () => [running.path], log: silentLogger })
  await sweeper.sweep(Date.now())
  expect(await archives(), 'a new leader waits for its jobs').toHaveLength(4)

  await sweeper.sweep(Date.now())
  expect((await fs.ls(BUNDLES.manifests)).map(({ path }) => path)).toEqual([used.path, running.path].sort())
  expect(await archives()).toHaveLength(3)
  const cache = peerCache()
  for (const bundle of [used, running, pinned]) await cache.acquire(bundle, [], closing.signal)

  await fs.rm('/.jobs/job-1', { recursive: true, skipTrash: true })
  await sweeper.sweep(Date.now() + 2 * BUNDLES.unusedMs)
  expect(await archives()).toHaveLength(1)
})
