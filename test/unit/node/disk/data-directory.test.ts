import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { asMeshId } from '../../../../src/base/index.ts'
import { DataDirectory } from '../../../../src/node/disk/data-directory.ts'
import { loadIdentity } from '../../../../src/net/security/identity.ts'
import { newMeshKey, readMeshKey, writeMeshKey } from '../../../../src/net/security/mesh-key.ts'
import { VERSION } from '../../../../src/node/version.ts'

let root: string
let path: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'shoal-data-'))
  path = join(root, 'deep', 'data')
})

afterEach(async () => {
  await rm(root, { recursive: true, force: true })
})

const source = pathToFileURL(join(import.meta.dirname, '../../../../src/node/disk/data-directory.ts')).href

/** The options of `unshare` for a pid namespace of its own, as a container has. */
const CONTAINER = ['--map-root-user', '--pid', '--mount-proc', '--kill-child']
const hasContainers = spawnSync('unshare', [...CONTAINER, 'true']).status === 0

/**
 * Spawns a process that opens the directory, prints the outcome, and holds the lock until killed.
 * @param wrapper A command that starts Node.
 */
async function otherProcess(...wrapper: string[]) {
  const script = `
    const { DataDirectory } = await import(${JSON.stringify(source)})
    try { await DataDirectory.open(${JSON.stringify(path)}); console.log('held') }
    catch (error) { console.log(error.code); process.exit() }
    setInterval(() => {}, 1000)`
  const [program, ...args] = [...wrapper, process.execPath, '--input-type=module', '-e', script]
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  const [said] = (await once(child.stdout, 'data')) as [Buffer]
  return {
    pid: child.pid!,
    said: said.toString().trim(),
    kill: async () => {
      child.kill('SIGKILL')
      await exited
    },
  }
}

describe('data directory', () => {
  test.each(['output', 'tmp', 'trash', 'events'])(
    "is refused, and left unchanged, if a first start would delete the user's files in %s",
    async name => {
      await mkdir(join(root, name))
      await writeFile(join(root, name, 'report.jsonl'), 'mine')
      const remedy = join(root, 'shoal-data')
      await expect(DataDirectory.open(root)).rejects.toMatchObject({
        code: 'DATA_DIR_INVALID',
        message: expect.stringMatching(`${join(root, name)} has files .* such as ${remedy}$`),
      })
      expect((await readdir(root, { recursive: true })).sort()).toEqual([name, `${name}/report.jsonl`])

      await using directory = await DataDirectory.open(remedy)
      await loadIdentity(remedy)
      await writeFile(join(directory.outputPath, 'shuffle'), '')
      await directory[Symbol.asyncDispose]()
      await using _again = await DataDirectory.open(remedy)
    },
  )

  test('is created with its folders, readable by its owner only', async () => {
    await using directory = await DataDirectory.open(path)
    expect((await stat(path)).mode & 0o777).toBe(0o700)
    for (const folder of [directory.metaPath, directory.blocksPath, directory.outputPath]) {
      expect((await stat(folder)).isDirectory()).toBe(true)
    }
  })

  test('cannot be opened twice in one process, but can be reopened after release', async () => {
    const first = await DataDirectory.open(path)
    await expect(DataDirectory.open(path)).rejects.toMatchObject({
      code: 'DATA_DIR_LOCKED',
      details: { directory: path, pid: process.pid },
    })
    await first[Symbol.asyncDispose]()
    await first[Symbol.asyncDispose]()
    await using _again = await DataDirectory.open(path)
    expect((await readdir(path)).filter(name => name.startsWith('lock.')).length).toBe(1)
  })

  test('is locked by another process until that is killed, and the stale lock is then removed', async () => {
    const holder = await otherProcess()
    try {
      expect(holder.said).toBe('held')
      await expect(DataDirectory.open(path)).rejects.toMatchObject({
        code: 'DATA_DIR_LOCKED',
        details: { directory: path, pid: holder.pid },
      })
    } finally {
      await holder.kill()
    }
    await using _mine = await DataDirectory.open(path)
    expect((await readdir(path)).filter(name => name.startsWith(`lock.${holder.pid}.`))).toEqual([])
  })

  test.runIf(hasContainers)('is locked by a process of another container until that is killed', async () => {
    const holder = await otherProcess('unshare', ...CONTAINER)
    try {
      expect(holder.said).toBe('held')
      const rival = await otherProcess('unshare', ...CONTAINER)
      await rival.kill()
      expect(rival.said).toBe('DATA_DIR_LOCKED')
      await expect(DataDirectory.open(path)).rejects.toThrow('in use by process 1 of another container')
    } finally {
      await holder.kill()
    }
    await using _mine = await DataDirectory.open(path)
  })

  test('is acquired by exactly one of several processes that race for a stale lock', async () => {
    const dead = await otherProcess()
    await dead.kill()
    const rivals = await Promise.all([otherProcess(), otherProcess(), otherProcess()])
    try {
      expect(rivals.map(({ said }) => said).sort()).toEqual(['DATA_DIR_LOCKED', 'DATA_DIR_LOCKED', 'held'])
    } finally {
      await Promise.all(rivals.map(({ kill }) => kill()))
    }
  })

  test('treats a lock as stale if its pid is alive but has a different start time', async () => {
    await (await DataDirectory.open(path))[Symbol.asyncDispose]()
    await writeFile(join(path, `lock.${process.ppid}.1`), '')
    await using _mine = await DataDirectory.open(path)
    expect(await readdir(path)).not.toContain(`lock.${process.ppid}.1`)
  })

  test('fails with DATA_DIR_INVALID for a path that cannot be a directory', async () => {
    const file = join(root, 'file')
    await writeFile(file, 'x')
    for (const wrong of [file, join(file, 'below'), '/proc/self/data']) {
      await expect(DataDirectory.open(wrong)).rejects.toMatchObject({
        code: 'DATA_DIR_INVALID',
        details: { directory: wrong },
      })
    }
  })

  test('leaves no draft behind if its mesh record cannot be written', async () => {
    await using directory = await DataDirectory.open(path)
    await mkdir(join(path, 'mesh.json'))
    const writing = directory.writeMesh({ meshId: asMeshId('ab'.repeat(16)), name: 'anchovy' })
    await expect(writing).rejects.toMatchObject({ code: 'DATA_DIR_INVALID' })
    expect((await readdir(path)).filter(name => name.includes('mesh.json'))).toEqual(['mesh.json'])
  })

  test('persists its mesh record, and rejects a corrupt one', async () => {
    await using directory = await DataDirectory.open(path)
    expect(await directory.readMesh()).toBeUndefined()
    const record = { meshId: asMeshId('ab'.repeat(16)), name: 'anchovy' }
    await directory.writeMesh({ ...record, name: 'herring' })
    await directory.writeMesh(record)
    expect(await directory.readMesh()).toEqual({ ...record, release: VERSION })
    expect((await readdir(path)).filter(name => name.startsWith('mesh.json'))).toEqual(['mesh.json'])
    for (const damage of ['', '{', '{"version":1,"meshId":"xyz","name":"a","generation":1}', 'null']) {
      await writeFile(join(path, 'mesh.json'), damage)
      await expect(directory.readMesh()).rejects.toMatchObject({ code: 'DATA_DIR_INVALID' })
    }
  })
})

describe('identity', () => {
  beforeEach(() => mkdir(path, { recursive: true }))

  test('survives a restart, in a file that only its owner can read', async () => {
    const first = await loadIdentity(path)
    const second = await loadIdentity(path)
    expect(second.id).toBe(first.id)
    expect(first.id).toMatch(/^12D3KooW/)
    expect((await stat(join(path, 'identity.key'))).mode & 0o777).toBe(0o600)
    expect(await readdir(path)).toEqual(['identity.key'])
    expect((await loadIdentity(root)).id).not.toBe(first.id)
  })

  test('is created only once by concurrent loads', async () => {
    const ids = await Promise.all(Array.from({ length: 5 }, async () => (await loadIdentity(path)).id))
    expect(new Set(ids).size).toBe(1)
  })

  test('fails to load from a corrupt key file instead of being regenerated', async () => {
    await loadIdentity(path)
    await writeFile(join(path, 'identity.key'), 'abc')
    await expect(loadIdentity(path)).rejects.toMatchObject({ code: 'DATA_DIR_INVALID' })
  })
})

describe('mesh key', () => {
  beforeEach(() => mkdir(path, { recursive: true }))

  test('round-trips through a file that only its owner can read', async () => {
    const secret = newMeshKey()
    await writeMeshKey(path, secret)
    await writeMeshKey(path, secret)
    expect(Buffer.from(await readMeshKey(path))).toEqual(Buffer.from(secret))
    expect((await stat(join(path, 'mesh.key'))).mode & 0o777).toBe(0o600)
  })

  test('fails with NOT_A_MESH if missing and DATA_DIR_INVALID if corrupt, and is never overwritten', async () => {
    await expect(readMeshKey(root)).rejects.toMatchObject({ code: 'NOT_A_MESH' })
    await writeMeshKey(path, newMeshKey())
    await expect(writeMeshKey(path, newMeshKey())).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await writeFile(join(path, 'mesh.key'), 'xyz')
    await expect(readMeshKey(path)).rejects.toMatchObject({ code: 'DATA_DIR_INVALID' })
  })
})
