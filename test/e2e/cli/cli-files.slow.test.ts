import { execFileSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/node/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { startShoal, type CommandResult } from '../../support/cli/cli-process.ts'
import { takenByGit } from '../../support/taken-by-git.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { waitFor } from '../../support/wait-for.ts'

/**
 * The file commands on one local mesh of three peers. Those that read, wait for signals or are killed are processes of their
 * own; the others share one.
 */
const mesh = new CliMesh('cli-files')
const { cwd } = mesh
let client: Mesh

function run(...args: string[]): Promise<CommandResult> {
  return mesh.run('fs', ...args)
}

async function ok(...args: string[]): Promise<string> {
  const ran = await run(...args)
  expect(ran, ran.stderr).toMatchObject({ code: 0 })
  return ran.stdout
}

async function json<T>(...args: string[]): Promise<T> {
  return JSON.parse(await ok(...args, '--json')) as T
}

/** Stores the text as a file in the mesh. */
async function write(path: string, text = '', options?: { parents?: true; overwrite?: true }): Promise<void> {
  await client.fs.put(path, text, options)
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}

/** A local folder with 41 files in three folders, and a link. */
async function localTree(name: string): Promise<string> {
  const tree = join(cwd, name)
  await rm(tree, { recursive: true, force: true })
  await mkdir(join(tree, 'sub'), { recursive: true })
  await mkdir(join(tree, 'empty'))
  for (let i = 0; i < 40; i++) await writeFile(join(tree, 'sub', `part-${i}.csv`), `id\n${i}\n`)
  await writeFile(join(tree, 'readme.txt'), 'hello\n')
  await symlink('readme.txt', join(tree, 'link'))
  return tree
}

/** The same tree, stored in the mesh. */
async function storedTree(): Promise<string> {
  const path = uniquePath('tree')
  await localTree('stored')
  await ok('put', 'stored', path)
  return path
}

beforeAll(async () => {
  await mesh.up('--peers', '3', '--workers', '1')
  client = await connect({ from: cwd, peer: 'p1' })
})
afterAll(async () => {
  await client.close()
  await mesh[Symbol.asyncDispose]()
})

describe('directory trees', () => {
  test('put leaves out .shoal and says so, but uploads it if it is named', async () => {
    await mkdir(join(cwd, 'project/.shoal'), { recursive: true })
    for (const name of ['notes.txt', '.shoal/mesh.key']) await writeFile(join(cwd, 'project', name), name)
    const path = uniquePath('project')
    expect(await run('put', 'project', path)).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(/^left out project\/\.shoal, which holds a key.*its own path.*\n$/),
    })
    expect((await client.fs.ls(path)).map(({ name }) => name)).toEqual(['notes.txt'])
    expect(await run('put', 'project/.shoal', path)).toMatchObject({ code: 0, stderr: '' })
    expect(await ok('cat', `${path}/.shoal/mesh.key`)).toBe('.shoal/mesh.key')
  })

  test('git and npm pack take nothing of .shoal, also of one that had no .gitignore at the last start', async () => {
    await writeFile(join(cwd, 'package.json'), '{ "name": "project", "version": "1.0.0" }')
    const packed = execFileSync('npm', ['pack', '--dry-run', '--json'], { cwd, encoding: 'utf8' })
    expect(packed).toContain('"package.json"')
    expect(packed).not.toMatch(/"\.shoal\//)
    const taken = (): string[] => takenByGit(cwd).filter(name => name.startsWith('.shoal/'))
    expect(taken()).toEqual([])
    await rm(join(cwd, '.shoal/.gitignore'))
    expect(taken()).toContain('.shoal/mesh.key')
    await mesh.up()
    expect(taken()).toEqual([])
  })

  test('put and get round-trip a folder, and put reports the symlinks that it skips', async () => {
    const tree = await localTree('tree')
    const path = uniquePath('tree')

    const put = await run('put', 'tree', path)
    expect(put, put.stderr).toMatchObject({ code: 0 })
    expect(put.stderr).toBe('left out tree/link: a link, not a file\n')
    expect(put.stdout).toMatch(/^\/tree-\w+: 41 files, .*files\/s\n$/)

    await rm(join(cwd, 'back'), { recursive: true, force: true })
    await ok('get', path, 'back')
    const names = (await readdir(join(cwd, 'back'), { recursive: true })).sort()
    expect(names).toEqual((await readdir(tree, { recursive: true })).filter(name => name !== 'link').sort())
    expect(await readFile(join(cwd, 'back', 'sub', 'part-7.csv'), 'utf8')).toBe('id\n7\n')

    // A second put fails with ALREADY_EXISTS for each file.
    await ok('mkdir', `${path}/in`)
    await ok('put', 'tree', `${path}/in`)
    const again = await run('put', 'tree', `${path}/in`)
    expect(again.code).toBe(1)
    expect(again.stdout).toMatch(/41 files failed/)
    expect(again.stderr).toMatch(/^error ALREADY_EXISTS: .*\/in\/tree\/readme\.txt/m)
    expect((await run('put', 'tree', `${path}/in`, '--overwrite')).code).toBe(0)
  })

  test('globs, find, count, du and ls agree on the contents of a tree', async () => {
    const tree = await storedTree()
    expect(await ok('ls', '-C', `${tree}/sub/part-3[0-2].csv`)).toBe(
      [30, 31, 32].map(part => `${tree}/sub/part-${part}.csv\n`).join(''),
    )
    expect((await ok('find', tree, '-name', 'part-1*', '-type', 'f')).split('\n')).toHaveLength(12)
    expect(await ok('find', tree, '-type', 'd')).toBe(`${tree}\n${tree}/empty\n${tree}/sub\n`)
    expect(await json('count', tree)).toMatchObject({ directories: 3, files: 41 })
    expect(await json('du', '-s', `${tree}/sub`)).toMatchObject({ files: 40, directories: 0 })
    expect(await ok('ls', '-C', '-S', `${tree}/sub`)).toMatch(/^\/tree-\w+\/sub\/part-1\d\.csv\n/)
    expect(await ok('ls', '-d', '-C', tree)).toBe(`${tree}\n`)
    const newestFirst = await json<{ modifiedMs: number }[]>('ls', '-t', `${tree}/sub`)
    expect(newestFirst.map(({ modifiedMs }) => modifiedMs)).toEqual(
      newestFirst.map(({ modifiedMs }) => modifiedMs).sort((a, b) => b - a),
    )
    expect(await ok('stat', '--format', '%n %b', `${tree}/readme.txt`)).toBe('readme.txt 6\n')
    expect((await run('ls', `${tree}/*.parquet`)).stderr).toMatch(/^error NOT_FOUND: nothing matches/)
  })

  test('cp copies a tree, and getmerge, mv and rm accept globs or several paths', async () => {
    const [tree, copy, moved] = [await storedTree(), uniquePath('copy'), uniquePath('moved')]
    await ok('cp', tree, copy)
    expect(await json('count', copy)).toMatchObject({ directories: 3, files: 41 })
    await rm(join(cwd, 'merged.csv'), { force: true })
    await ok('getmerge', `${copy}/sub/part-1?.csv`, 'merged.csv')
    expect((await readFile(join(cwd, 'merged.csv'), 'utf8')).split('\n')).toHaveLength(21)
    await ok('mkdir', moved)
    await ok('mv', `${copy}/sub/part-2*.csv`, `${copy}/readme.txt`, moved)
    expect(await json<unknown[]>('ls', moved)).toHaveLength(12)
    await ok('rm', '-r', copy, `${moved}/part-*`)
    expect(await ok('ls', '-C', moved)).toBe(`${moved}/readme.txt\n`)
    expect((await run('rm', '/nope')).code).toBe(1)
    expect((await run('rm', '-f', '/nope')).code).toBe(0)
  })
})

describe('several sources', () => {
  const below = async (path: string): Promise<string[]> =>
    await Array.fromAsync(client.fs.walk(path), entry => entry.path.slice(path.length + 1))

  /** The same files here and in the mesh. Each has its name as its content. */
  async function onBothSides(...names: string[]): Promise<{ root: string; local: string }> {
    const root = uniquePath('sources')
    const local = join(cwd, root)
    for (const name of names) {
      await mkdir(dirname(join(local, name)), { recursive: true })
      await writeFile(join(local, name), name)
    }
    await client.fs.uploadTree(local, root)
    return { root, local }
  }

  test.each(['cp', 'get', 'put', 'mv'])(
    '%s changes nothing if two would get the same target',
    async command => {
      const { root, local } = await onBothSides(
        'first',
        'a/x',
        'b/x',
        'a/d/f',
        'b/d/f',
        'c/x/f',
        'c/d/g',
        'out/old',
      )
      const [from, to] = [command === 'put' ? local : root, `${command === 'get' ? local : root}/out`]
      const transfer = (...names: string[]): Promise<CommandResult> =>
        run(command, '--overwrite', ...names.map(name => `${from}/${name}`), to)
      const arrived = async (): Promise<string[]> =>
        command === 'get' ? (await readdir(to, { recursive: true })).sort() : await below(to)
      for (const [one, other] of [
        ['a/x', 'b/x'],
        ['a/d', 'b/d'],
        ['a/x', 'c/x'],
      ] as const) {
        const both = new RegExp(`^error ALREADY_EXISTS: .*/${one}\\S* and .*/${other}\\S* would both become`)
        expect(await transfer('first', one, other)).toMatchObject({
          code: 1,
          stderr: expect.stringMatching(both),
        })
        expect(await arrived()).toEqual(['old'])
      }
      if (command === 'mv') return
      expect(await transfer('a/x', 'a/x', 'a/d', 'c/d')).toMatchObject({ code: 0 })
      expect(await arrived()).toEqual(['d', 'd/f', 'd/g', 'old', 'x'])
    },
  )

  test('a name that is also a glob is refused, with the spelling of each meaning', async () => {
    const { root } = await onBothSides('f[1].txt', 'f1.txt', 'd[1]/x', 'd1/x', 'd1/y', 'only[1]', 'q?', 'qa')
    const before = await below(root)
    for (const name of ['f[1].txt', 'd[1]/*', 'd[1]/y', 'only[1]', 'q?'])
      expect(await run('rm', '--force', `${root}/${name}`), name).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^error INVALID_PATH: .* is ambiguous/),
      })
    expect(await below(root)).toEqual(before)
    const [asName, asGlob] = [`${root}/f\\[1\\].txt`, `${root}/f[1].txt{,}`]
    expect((await run('cat', `${root}/f[1].txt`)).stderr).toContain(
      `'${asName}' for the name, or '${asGlob}' for`,
    )
    expect(await ok('cat', asName, asGlob)).toBe('f[1].txtf1.txt')
  })

  test('put uploads the others if one is missing, and into the target even if one is left', async () => {
    const { root, local } = await onBothSides('a', 'z')
    for (const names of [['a'], ['a', 'z']]) {
      const target = `${root}/${names.length}`
      const sources = names.map(name => join(local, name)).toSpliced(1, 0, 'missing')
      expect(await run('put', '--parents', ...sources, target)).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^error LOCAL_FILE: .* missing: no such file/),
      })
      expect(await below(target)).toEqual(names)
    }
  })

  test('get creates a target that ends with a slash', async () => {
    const { root, local } = await onBothSides('a', 'z')
    for (const names of [['a'], ['a', 'z']]) {
      const target = `${local}/new/${names.length}/`
      await ok('get', ...names.map(name => `${root}/${name}`), target)
      expect((await readdir(target)).sort()).toEqual(names)
    }
  })

  test('mv and rm take a directory with the matches inside it', async () => {
    const { root } = await onBothSides('d/a', 'd/s/t/f', 'd/s.txt', 'd/z', 'out/old')
    await ok('mv', `${root}/d/**`, `${root}/out`)
    expect(await below(`${root}/out`)).toEqual(['a', 'old', 's', 's/t', 's/t/f', 's.txt', 'z'])
    await ok('rm', '-r', `${root}/out/**`)
    expect(await below(root)).toEqual(['d', 'out'])
  })
})

describe('file contents', () => {
  test('checksum matches sha256sum, text decompresses, and head and tail count lines or bytes', async () => {
    const [noise, log, lines] = [uniquePath('noise'), uniquePath('log'), uniquePath('lines')]
    const bytes = randomBytes(300_000)
    await writeFile(join(cwd, 'noise.bin'), bytes)
    await ok('put', 'noise.bin', noise, '--format', 'binary', '--partition-bytes', '100000')
    expect(await ok('checksum', noise)).toBe(`${sha256(bytes)}  ${noise}\n`)
    await writeFile(join(cwd, 'log.gz'), gzipSync('one\ntwo\nthree\n'))
    await ok('put', 'log.gz', log)
    expect(await ok('text', log)).toBe('one\ntwo\nthree\n')
    await write(lines, 'one\ntwo\nthree\n')
    expect(await ok('head', '-c', '5', lines)).toBe('one\nt')
    expect(await ok('tail', '-c', '6', lines)).toBe('three\n')
    expect(await ok('head', '-n', '1', lines, log)).toMatch(
      /^==> \/lines-\w+ <==\none\n\n==> \/log-\w+ <==\n/,
    )
    const cat = await mesh.runWithInput('zero\n', 'fs', 'cat', '-', lines)
    expect(cat.stdout).toBe('zero\none\ntwo\nthree\n')
  })

  test('fs test reports its result through the exit code', async () => {
    const [empty, folder] = [uniquePath('empty'), uniquePath('folder')]
    await write(empty)
    await write(`${folder}/file`, 'text\n', { parents: true })
    const codes = await Promise.all(
      [
        [empty],
        ['-e', '/nope'],
        ['-d', folder],
        ['-d', empty],
        ['-f', '-z', empty],
        ['-s', empty],
        ['-s', folder],
        ['-e', 'relative'],
        ['-e', empty, '--peer', 'nobody'],
      ].map(async args => (await run('test', ...args)).code),
    )
    expect(codes).toEqual([0, 1, 0, 1, 0, 1, 0, 3, 3])
  })

  test('tail -f follows a file that is replaced, and exits on Ctrl-C', async () => {
    const path = uniquePath('followed')
    await write(path, 'one\ntwo\n')
    const tail = startShoal(['fs', 'tail', '-n', '1', '-f', path], { cwd })
    await waitFor('the last line', () => tail.output().includes('two\n'))
    await write(path, 'three\n', { overwrite: true })
    await waitFor('the new file', () => tail.output().includes('three\n'))
    tail.kill('SIGINT')
    const { code, stdout, stderr } = await tail.ended
    expect({ code, stdout }).toEqual({ code: 0, stdout: 'two\nthree\n' })
    expect(stderr).toMatch(/\/followed-\w+ was replaced/)
  })
})

describe('append, concat and truncate', () => {
  test('append adds a local file or stdin, and tail -f prints the new data', async () => {
    const path = uniquePath('app')
    await writeFile(join(cwd, 'two'), 'two\n')
    await write(path, 'one\n')
    const tail = startShoal(['fs', 'tail', '-f', path], { cwd })
    await waitFor('what is there', () => tail.output() === 'one\n')
    expect(await ok('append', 'two', path)).toMatch(/^\/app-\w+: 4 B more, 8 B now/)
    const piped = await mesh.runWithInput('three\n', 'fs', 'append', '-', path, '--json')
    expect(JSON.parse(piped.stdout)).toMatchObject({ appended: 6, bytes: 14, partitions: 1 })
    await waitFor('what was added', () => tail.output() === 'one\ntwo\nthree\n')
    tail.kill('SIGINT')
    expect(await tail.ended).toMatchObject({ code: 0, stderr: '' })
    expect(await ok('cat', path)).toBe('one\ntwo\nthree\n')
    expect((await run('append', 'two', '/nope')).stderr).toMatch(/^error NOT_FOUND: .*fs touch/)
  })

  test('concat joins files in order, and changes nothing when it refuses', async () => {
    const logs = uniquePath('logs')
    const all = `${logs}/all`
    for (const name of ['all', 'piece-1', 'piece-2', 'last', 'sub/far'])
      await write(`${logs}/${name}`, `${name}\n`, { parents: true })
    await write(`${logs}/empty`)
    for (const [source, error] of [
      ['none', /^error NOT_FOUND: .*none/],
      ['none-*', /^error NOT_FOUND: .*none-\*/],
      ['a*', /it is the target/],
      ['last', /twice/],
      ['empty', /must not be empty/],
      ['sub', /^error IS_A_DIRECTORY/],
      ['sub/far', /not in the same directory/],
    ] as const) {
      const ran = await run('concat', all, `${logs}/last`, `${logs}/${source}`)
      expect(ran, source).toMatchObject({ stdout: '', stderr: expect.stringMatching(error) })
      expect(ran.code).not.toBe(0)
    }
    expect(await ok('concat', all, `${logs}/piece-*`)).toBe(`${all}: 2 files added, 20 B now\n`)
    const sources = [`${logs}/last`]
    expect(await json('concat', all, ...sources)).toEqual({
      path: all,
      sources,
      sizeBytes: 25,
      partitions: 4,
    })
    expect(await ok('cat', all)).toBe('all\npiece-1\npiece-2\nlast\n')
    expect((await client.fs.ls(logs)).map(({ name }) => name)).toEqual(['all', 'empty', 'sub'])
  })

  test('truncate shortens files, and moves the old versions to the trash unless --skip-trash is given', async () => {
    const logs = uniquePath('cut')
    const [a, b] = [`${logs}/a`, `${logs}/b`]
    for (const path of [a, b]) await write(path, 'one\ntwo\n', { parents: true })
    for (const [length, path, error] of [
      ['1k', a, /has only 8 bytes/],
      ['half', a, /<length>: it must be a size such as 512mb or 2g, not "half"/],
      ['0', logs, /^error IS_A_DIRECTORY/],
      ['0', `${logs}/none`, /^error NOT_FOUND/],
    ] as const) {
      const ran = await run('truncate', length, path)
      expect(ran, length).toMatchObject({ stdout: '', stderr: expect.stringMatching(error) })
      expect(ran.code).not.toBe(0)
    }
    expect(await ok('truncate', '5', `${logs}/*`)).toBe(`${a}: 5 B now\n${b}: 5 B now\n`)
    expect(await json('truncate', '--skip-trash', '0', b)).toEqual({ path: b, sizeBytes: 0, partitions: 0 })
    expect(await ok('cat', a, b)).toBe('one\nt')
    const trash = await json<{ path: string; sizeBytes: number }[]>('trash')
    expect(trash.filter(({ path }) => path === b).map(({ sizeBytes }) => sizeBytes)).toEqual([8])
  })
})

describe('trash, quotas, snapshots and attributes', () => {
  test('undelete restores a removed file, but not after --skip-trash, and expunge empties the trash', async () => {
    await ok('expunge')
    const bin = uniquePath('bin')
    for (const name of ['a', 'b', 'c']) await write(`${bin}/${name}`, name, { parents: true })
    expect(await ok('rm', `${bin}/a`)).toMatch(/undelete/)
    expect(await json('trash')).toMatchObject([{ path: `${bin}/a` }])
    await ok('undelete', `${bin}/a`)
    expect(await ok('cat', `${bin}/a`)).toBe('a')
    expect(await ok('rm', '--skip-trash', `${bin}/b`)).toMatch(/permanently/)
    expect((await run('undelete', `${bin}/b`)).stderr).toMatch(/^error NOT_FOUND/)
    await ok('rm', `${bin}/c`)
    await ok('expunge')
    expect(await ok('trash')).toBe('the trash is empty\n')
  })

  test('snapshots keep old content, quotas reject excess files, and file attributes are stored', async () => {
    const care = uniquePath('care')
    await ok('mkdir', care)
    await write(`${care}/f`, 'before')
    expect(await ok('snapshot', 'create', care, 's1')).toBe(`${care}/.snapshot/s1\n`)
    await write(`${care}/f`, 'after', { overwrite: true })
    expect(await ok('cat', `${care}/.snapshot/s1/f`)).toBe('before')
    await ok('snapshot', 'rename', care, 's1', 's2')
    expect(await json('snapshot', 'list', care)).toMatchObject([{ name: 's2' }])
    await ok('snapshot', 'delete', care, 's2')

    expect(await ok('quota', care, '--names', '2')).toMatch(/2 names, of 2/)
    const refused = await mesh.runWithInput('x', 'fs', 'put', '-', `${care}/g`)
    expect(refused.stderr).toMatch(/^error QUOTA_EXCEEDED: .*\/care-/)
    expect(await ok('count', '-q', care)).toMatch(/^ +2 +0 +none +inf +1 +1 +5 \/care-\w+\n$/)
    await ok('quota', care, '--names', 'none')

    await ok('chmod', '640', `${care}/f`)
    await ok('chown', 'ada:staff', `${care}/f`)
    await ok('setrep', '2', `${care}/f`)
    await ok('touch', '-t', '2026-01-02T03:04:05Z', `${care}/f`)
    expect(await ok('stat', '--format', '%a %u %g %r %y', `${care}/f`)).toBe(
      '640 ada staff 2 2026-01-02 03:04:05\n',
    )
    await ok('touch', `${care}/empty`)
    expect((await run('test', '-z', `${care}/empty`)).code).toBe(0)
    const { all, peers } = await json<{ all: { blocks: number }; peers: { name: string }[] }>('df')
    expect(peers.map(({ name }) => name).sort()).toEqual(['p1', 'p2', 'p3'])
    expect(all.blocks).toBeGreaterThan(0)
  })
})

describe('an interrupted upload', () => {
  // Partitions are recorded in batches of up to 64. Half of the upload must be left by then, however fast the machine is.
  const bytes = randomBytes(128 * 2 ** 20)
  const putTo = (path: string): string[] => [
    'put',
    'big.bin',
    path,
    '--format',
    'binary',
    '--partition-bytes',
    '1048576',
  ]

  beforeAll(() => writeFile(join(cwd, 'big.bin'), bytes))

  /** Waits until this many partitions of an upload are recorded. */
  async function stored(path: string, partitions: number): Promise<void> {
    await waitFor(`${partitions} partitions of ${path}`, async () => {
      for (const { token } of await client.fs.openWrites(path)) {
        const [open] = await client.fs.openWrites(path, token === undefined ? {} : { token })
        if ((open?.blocks.length ?? 0) >= partitions) return true
      }
      return false
    })
  }

  test('continues from the stored partitions with --resume after its client was killed', async () => {
    const path = uniquePath('big')
    const put = putTo(path)
    const first = startShoal(['fs', ...put, '--resume'], { cwd })
    await stored(path, 3)
    first.kill('SIGKILL')
    await first.ended
    expect((await run('test', '-e', path)).code).toBe(1)

    const again = await json<{ resumedAt: number; bytes: number }>(...put, '--resume')
    expect(again.bytes).toBe(bytes.length)
    expect(again.resumedAt).toBeGreaterThanOrEqual(3 * 2 ** 20)
    expect(await ok('checksum', path)).toBe(`${sha256(bytes)}  ${path}\n`)
    expect(await ok(...put, '--resume')).toMatch(/was there already with the same bytes/)
    await ok('rm', '--skip-trash', path)
  })

  test.each(['--resume', '--quiet'])(
    'fails over to another peer when the receiving peer is killed (%s)',
    async flag => {
      await mesh.up('--peers', '3', '--workers', '1')
      const path = uniquePath('big')
      const putting = startShoal(['fs', ...putTo(path), '--peer', 'p2', flag], { cwd })
      await stored(path, 3)
      mesh.kill('p2')
      const ended = await putting.ended
      expect(ended, ended.stderr).toMatchObject({ code: 0 })
      expect(ended.stderr).toMatch(/; retrying/)
      expect(await ok('checksum', path)).toBe(`${sha256(bytes)}  ${path}\n`)
      await ok('rm', '--skip-trash', path)
    },
  )
})

test('invalid fs commands fail with a one-line error message', async () => {
  await mkdir(join(cwd, 'afolder'), { recursive: true })
  await writeFile(join(cwd, 'small'), 'small\n')
  const folder = uniquePath('folder')
  await write(`${folder}/file`, 'text\n', { parents: true })
  const cases: [args: string[], code: number, stderr: RegExp][] = [
    [
      ['put', 'nope', '/x'],
      1,
      /^error LOCAL_FILE: cannot read the local file nope: no such file or folder$/m,
    ],
    [['put', 'small'], 2, /^error CONFIG_INVALID: <path>: it is missing: .*--help/],
    [['put', 'small', '-', '/x'], 2, /^error CONFIG_INVALID: .*stands alone/],
    [['put', 'small', 'relative'], 1, /^error INVALID_PATH: "relative".*start it with \//],
    [['put', 'small', 'small', '/nowhere'], 1, /^error NOT_FOUND: .*--parents/],
    [['put', 'afolder', `${folder}/file`], 1, /^error NOT_A_DIRECTORY: .*\/file/],
    [['get', folder, 'small'], 1, /^error LOCAL_FILE: .*small/],
    [['get', folder, '-'], 1, /^error IS_A_DIRECTORY: \/folder/],
    [['cat', folder], 1, /^error IS_A_DIRECTORY: \/folder/],
    [['cp', folder, `${folder}/below`], 1, /^error INVALID_PATH: .*into itself/],
    [
      ['head', '-n', '1', '-c', '1', `${folder}/file`],
      2,
      /^error CONFIG_INVALID: --bytes: it excludes --lines/,
    ],
    [['find', folder, '-type', 'x'], 2, /^error CONFIG_INVALID: -type/],
    [['ls', '/{a'], 1, /^error INVALID_PATH: .*not closed/],
  ]
  await Promise.all(
    cases.map(async ([args, code, stderr]) => {
      const ran = await run(...args)
      expect(ran.stderr, args.join(' ')).toMatch(stderr)
      expect(ran.code, args.join(' ')).toBe(code)
      expect(ran.stderr.trim().split('\n'), args.join(' ')).toHaveLength(1)
    }),
  )
})

test('get / skips the trash, which is downloaded only by its own path', async () => {
  await using own = new CliMesh('get-root')
  await own.up('--peers', '1', '--workers', '1', '--no-http')
  await using files = await connect({ from: own.cwd })
  for (const path of ['/removed', '/.trashy']) await files.fs.put(path, 'text')
  await files.fs.rm('/removed')
  expect(await own.run('fs', 'get', '/', 'all')).toMatchObject({ code: 0 })
  expect(await readdir(join(own.cwd, 'all'))).toEqual(['.trashy'])
  expect(await own.run('fs', 'get', '/.trash', 'trash')).toMatchObject({ code: 0 })
  expect((await readdir(join(own.cwd, 'trash'), { recursive: true })).join()).toContain('/removed')
})
