import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { createServer } from 'node:net'
import { once } from 'node:events'
import { createHash, randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import type { PeerStatus } from '../../../src/node/index.ts'
import type { JobListing } from '../../../src/node/messages/log-messages.ts'
import { CliMesh, isShoal } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal, startShoal, type CommandResult } from '../../support/cli/cli-process.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'
import { isAlive } from '../../support/processes.ts'

/**
 * One local mesh, used as a person would. Commands that start peers, load programs of the user, read, or wait for signals are
 * processes of their own; the others share one.
 */

const EXAMPLES = fileURLToPath(new URL('../../../examples/', import.meta.url))

const mesh = new CliMesh('cli')
const { cwd } = mesh

/** As a process of its own, as a person runs it. */
function run(...args: string[]): Promise<CommandResult> {
  return shoal(args, { cwd })
}

/** Like `run`, with --json. Returns the parsed output. */
async function ranJson<T>(...args: string[]): Promise<T> {
  const ran = await run(...args, '--json')
  expect(ran, ran.stderr).toMatchObject({ code: 0 })
  return JSON.parse(ran.stdout) as T
}

beforeAll(async () => {
  expect(await mesh.up('--peers', '3', '--workers', '1')).toMatch(
    /^3 peers agree \(in .+\); p\d leads, term \d+\./,
  )
})

// An earlier test may have stopped the mesh.
beforeEach(async () => {
  if (mesh.pids().size < 3) await mesh.up('--peers', '3', '--workers', '1')
})

afterAll(() => mesh[Symbol.asyncDispose]())

test('status shows the members and the leader, as JSON and as text', async () => {
  const status = await mesh.json<PeerStatus>('status')
  expect(status.members.map(({ name }) => name).sort()).toEqual(['p1', 'p2', 'p3'])
  expect(status.members.filter(({ role }) => role === 'leader')).toHaveLength(1)
  expect(status).toMatchObject({ votersTarget: 3, voters: { length: 3 }, files: { files: 0 } })

  const leader = status.members.find(({ role }) => role === 'leader')!
  const { stdout } = await mesh.run('status', '--peer', 'p2')
  expect(stdout).toContain(`${leader.name} leads in term ${status.term}`)
  expect(stdout).toMatch(/^p2 \* .* up /m)
  expect(await mesh.json('leader')).toMatchObject({ name: leader.name, peerId: leader.peerId })
})

test('an uploaded file is read back byte for byte, and ls and locate show its partitions', async () => {
  const bytes = randomBytes(3_000_000)
  const path = `${uniquePath('data')}/noise.bin`
  await writeFile(join(cwd, 'noise.bin'), bytes)
  const put = await mesh.json<{ partitions: number }>(
    'fs',
    'put',
    'noise.bin',
    path,
    '--parents',
    '--format',
    'binary',
    '--partition-bytes',
    '1000000',
  )
  expect(put.partitions).toBe(3)

  const [toPipe, toFile, listed, located] = await Promise.all([
    run('fs', 'get', path, '-'),
    mesh.run('fs', 'get', path, 'copy.bin', '--overwrite', '--peer', 'p3'),
    mesh.run('fs', 'ls', '-R', '/'),
    mesh.json<{ partitions: { holders: string[]; bytes: number }[] }>('fs', 'locate', path),
  ])
  expect(sha256(toPipe.stdoutBytes)).toBe(sha256(bytes))
  expect(toFile.code).toBe(0)
  expect(sha256(await readFile(join(cwd, 'copy.bin')))).toBe(sha256(bytes))
  expect(listed.stdout).toMatch(/2\.9 MiB +3 +×3 .* \/data-\w+\/noise\.bin$/m)
  expect(located.partitions.map(place => place.bytes)).toEqual([1_000_000, 1_000_000, 1_000_000])
  for (const { holders } of located.partitions) expect(holders.toSorted()).toEqual(['p1', 'p2', 'p3'])
  expect(readdirSync(cwd).filter(name => name.endsWith('.part'))).toEqual([])
})

test('put stores stdin as a file, which works with head, tail, cat, mv and rm', async () => {
  const [path, folder] = [uniquePath('text'), uniquePath('a')]
  const text = Array.from({ length: 1000 }, (_, i) => `line ${i + 1}\n`).join('')
  const put = await shoal(['fs', 'put', '-', path], { cwd, input: text })
  expect(put, put.stderr).toMatchObject({ code: 0 })
  const [head, tail, cat] = await Promise.all([
    mesh.run('fs', 'head', '-n', '2', path),
    mesh.run('fs', 'tail', '-n', '2', path),
    mesh.run('fs', 'cat', path, path),
  ])
  expect(head.stdout).toBe('line 1\nline 2\n')
  expect(tail.stdout).toBe('line 999\nline 1000\n')
  expect(cat.stdout).toBe(text + text)

  expect((await mesh.run('fs', 'mkdir', '-p', `${folder}/b`)).code).toBe(0)
  expect(await mesh.json('fs', 'mv', path, `${folder}/b`)).toMatchObject({ path: `${folder}/b${path}` })
  expect(await mesh.json('fs', 'du', folder)).toMatchObject({ files: 1, sizeBytes: text.length })
  expect((await mesh.run('fs', 'rm', folder)).stderr).toMatch(/^error DIRECTORY_NOT_EMPTY: /)
  expect(await mesh.json('fs', 'rm', '-r', folder)).toMatchObject({ files: 1 })
})

test('run executes jobs from any folder, whether they export a function or call connect()', async () => {
  await writeFile(
    join(cwd, 'squares.ts'),
    `import type { Mesh } from 'shoal'
     export default async function (mesh: Mesh, [factor = '1', ...rest]: readonly string[]) {
       const by: number = Number(factor)
       console.log(await mesh.range(5).map(n => n * n * by).collect(), rest)
     }`,
  )
  await writeFile(
    join(cwd, 'attach.mjs'),
    `import { connect, ShoalError } from 'shoal'
     await using mesh = await connect()
     console.log(await mesh.range(101).sum(), process.argv.slice(2), typeof ShoalError)`,
  )
  const [squares, attach, pi] = await Promise.all([
    run('run', 'squares.ts', '3', '--json', '-x'),
    run('run', '--peer', 'p2', 'attach.mjs', 'one', 'two'),
    run('run', join(EXAMPLES, 'estimate-pi.ts'), '100000'),
  ])
  expect(squares.stdout).toBe(`[ 0, 3, 12, 27, 48 ] [ '--json', '-x' ]\n`)
  expect(attach.stdout).toBe(`5050 [ 'one', 'two' ] function\n`)
  expect(pi.stdout).toMatch(/^π is about 3\.1\d* /)
  for (const { code, stderr } of [squares, attach, pi])
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
})

test('run warns of a --save that has no effect, and still runs the job', async () => {
  await writeFile(
    join(cwd, 'submits.ts'),
    'export default mesh => mesh.parallelize([1]).detached().collect()',
  )
  const attached = await shoal(['run', '--save', '/unsaved', 'submits.ts'], { cwd })
  expect(attached).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('--save has no effect without --detach'),
  })
  const detached = await shoal(['run', '--detach', '--save', '/unsaved', 'submits.ts'], { cwd })
  expect(detached).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('submits.ts has submitted the job itself'),
  })
})

test('with --stale, fs trash reads from the connected peer, and fs tail --follow warns that it cannot', async () => {
  const { members, leader } = await ranJson<PeerStatus>('status')
  const follower = members.find(({ peerId }) => peerId !== leader)!.name
  const trash = await run('fs', 'trash', '--stale', '--peer', follower)
  expect(trash).toMatchObject({ code: 0, stderr: expect.stringContaining('the result may be stale') })
  const tail = await run('fs', 'tail', '--follow', '--stale', '/missing')
  expect(tail.stderr).toContain('--follow makes no stale reads')
})

/**
 * A job whose tasks spend their time in the function `name`, which is in the second line. It has no speculation: on a loaded
 * machine, the losing attempt would not stop in time, and its worker would be killed with its profile.
 */
function busyJob(name: string, after = ''): string {
  return `import { connect } from 'shoal'
    function ${name}(n: number): number {
      for (let i = 0; i < 3e7; i++) n = (n * 31 + i) % 1_000_003
      return n
    }
    await using mesh = await connect()
    await mesh.range(0, 6, 1, 6).map(${name}).sum({ speculation: false })
    ${after}`
}

test('run --profile saves CPU profiles of its own tasks only, and reports the hottest function', async () => {
  const names = ['first', 'second']
  await Promise.all(
    names.map(async name => {
      await writeFile(join(cwd, `${name}.ts`), busyJob(`${name}Loop`))
      const { code, stdout, stderr } = await run('run', '--profile', `profiles/${name}`, `${name}.ts`)
      expect({ code, stdout }, stderr).toEqual({ code: 0, stdout: '' })
      expect(stderr).toMatch(new RegExp(`^ *\\d+ ms +[\\d.]+ % +${name}Loop  ${name}\\.ts:2$`, 'm'))
      expect(stderr).not.toMatch(/^warning|Warning:/m)
      const folder = join(cwd, 'profiles', name)
      const files = readdirSync(folder)
      for (const file of files) expect(file).toMatch(/^\d+T\d+-p[123]-process-\d+-\d+\.cpuprofile$/)
      const texts = files.map(file => readFileSync(join(folder, file), 'utf8')).join()
      expect(new Set(texts.match(/(?:first|second)Loop/g))).toEqual(new Set([`${name}Loop`]))
    }),
  )
})

test('run --profile begins with the line whose time is spent in a native function', async () => {
  await writeFile(
    join(cwd, 'tokens.ts'),
    `import { pbkdf2Sync } from 'node:crypto'
    const token = (text: string) => pbkdf2Sync(text, 'salt', 50_000, 8, 'sha256').toString('hex')
    export default mesh => mesh.range(0, 60, 1, 2)
      .map(id => 'user ' + id)
      .map(name => token(name))
      .reduce((a, b) => (a < b ? a : b), { speculation: false })`,
  )
  const { stderr } = await run('run', '--profile', 'profiles/tokens', 'tokens.ts')
  expect(stderr).toMatch(/YOUR FUNCTION\n.*\(anonymous\)  tokens\.ts:5\n.*token  tokens\.ts:2\n[^]*SELF TIME/)
})

test('run --profile still reports after a failure, and lists the profiles lost in worker crashes', async () => {
  await writeFile(
    join(cwd, 'dies.ts'),
    busyJob('loop', 'await mesh.range(1).map(() => process.abort()).count()'),
  )
  const { code, stderr } = await run('run', '--profile', 'profiles/dies', 'dies.ts')
  expect(code).toBe(1)
  expect(stderr).toMatch(/profiles of p\d are missing: \d+ dropped, by a worker's exit/)
  expect(stderr).toMatch(/TASK_POISON[^]*(?:SELF TIME|no profiles)/)
  expect((await run('run', '--profile', 'dies.ts/below', 'dies.ts')).stderr).toMatch(/^error LOCAL_FILE/)
})

test('the word-count and mean-delay examples print the expected results', async () => {
  const [words, delays] = await Promise.all([
    run('run', join(EXAMPLES, 'word-count.ts')),
    run('run', join(EXAMPLES, 'mean-delay.ts')),
  ])
  expect(words.stdout).toMatch(/^ +14144 {2}the\n +6460 {2}of\n/)
  expect(delays.stdout).toMatch(/^ +16\.2 min {2}JFK {2}John F Kennedy Intl\n/)
})

test('Ctrl-C cancels the job and exits with 130, and shoal cancel cancels a job from another process', async () => {
  await writeFile(
    join(cwd, 'slow.ts'),
    `export default async mesh => {
       const block = (n: number): number => { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000); return n }
       await mesh.range(0, 3, 1, 3).map(block).sum({ name: process.argv[2] })
     }`,
  )
  const named = async (name: string): Promise<JobListing | undefined> =>
    (await mesh.json<JobListing[]>('jobs')).find(job => job.name === name)
  const commands = {
    interrupted: startShoal(['run', 'slow.ts', 'interrupted'], { cwd }),
    cancelled: startShoal(['run', 'slow.ts', 'cancelled'], { cwd }),
  }
  const jobs = await waitFor('both jobs to run', async () => {
    const [interrupted, cancelled] = [await named('interrupted'), await named('cancelled')]
    return interrupted !== undefined && cancelled !== undefined && { interrupted, cancelled }
  })

  commands.interrupted.kill('SIGINT')
  expect(await commands.interrupted.ended).toMatchObject({ code: 130, stderr: 'interrupted\n' })
  expect((await mesh.run('cancel', jobs.cancelled.jobId, '--reason', 'not needed')).code).toBe(0)
  const cancelled = await commands.cancelled.ended
  expect(cancelled.code).toBe(1)
  expect(cancelled.stderr).toMatch(/^error JOB_CANCELLED: .*not needed/)
  for (const name of ['interrupted', 'cancelled']) {
    await waitFor(`${name} to be listed as such`, async () => (await named(name))?.status === 'cancelled')
  }
})

test('a failing job prints the error and its location, and exits with 1', async () => {
  await writeFile(join(cwd, 'syntax.ts'), 'const fine: number = 1\nconst wrong = = 2\n')
  await writeFile(
    join(cwd, 'throws.ts'),
    `export default async mesh => {\n  await mesh.range(0, 4, 1, 4).map(n => {\n    if (n === 2) throw new RangeError('no 2')\n    return n\n  }).sum()\n}\n`,
  )
  await writeFile(
    join(cwd, 'socket.ts'),
    `import { Socket } from 'node:net'\nconst socket = new Socket()\nexport default async mesh => {\n  await mesh.range(4).map(n => socket.write(String(n))).count()\n}\n`,
  )
  await writeFile(
    join(cwd, 'own.ts'),
    `export default async mesh => {\n  const nothing = undefined\n  nothing.x\n}\n`,
  )
  const [syntax, throws, socket, own, missing] = await Promise.all(
    ['syntax.ts', 'throws.ts', 'socket.ts', 'own.ts', 'missing.ts'].map(file => run('run', file)),
  )
  expect(syntax!.stderr).toMatch(/^error SYNTAX_ERROR: syntax\.ts:2: .*\n {2}const wrong = = 2\n/)
  expect(throws!.stderr).toMatch(/^error TASK_FAILED: RangeError: no 2, at .*throws\.ts:3:\d+/)
  expect(throws!.stderr).toMatch(/ on peer p[123], stage 0, partition 2, attempt \d/)
  expect(socket!.stderr).toMatch(/^error CLOSURE_REFUSED: socket\.ts:4: map\(\): .*"socket".* Socket/)
  expect(own!.stderr).toMatch(
    /^error: TypeError: Cannot read properties of undefined.*\n {2}at .*own\.ts:3:11/,
  )
  expect(missing!.stderr).toMatch(/^error LOCAL_FILE: .*missing\.ts: no such file/)
  for (const { code, stdout } of [syntax!, throws!, socket!, own!, missing!]) {
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
  }
})

test('invalid paths, peers, keys, ports and directories give an error without a stack trace', async () => {
  await writeFile(join(cwd, 'small.txt'), 'small\n')
  await writeFile(join(cwd, 'other.key'), `${'5e'.repeat(32)}\n`)
  await mesh.run('fs', 'put', 'small.txt', '/small.txt')
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  const data = join(cwd, 'elsewhere')
  const dead = '/ip4/127.0.0.1/tcp/9/p2p/12D3KooWDLazdCAaTcvS8vDM2btXUZz2UUUpscA4VJTrEm7pgKve'
  const cases: [args: string[], stderr: RegExp][] = [
    [['fs', 'cat', '/nope'], /^error NOT_FOUND: .*\/nope/],
    [['fs', 'put', 'small.txt', '/no/dir/x'], /^error NOT_FOUND: .*--parents/],
    [['fs', 'put', 'small.txt', '/small.txt'], /^error ALREADY_EXISTS: .*\/small\.txt.*--overwrite/],
    [['fs', 'put', 'nope.txt', '/x'], /^error LOCAL_FILE: .*nope\.txt: no such file/],
    [['fs', 'get', '/small.txt', 'small.txt'], /^error LOCAL_FILE: .*--overwrite/],
    [['fs', 'ls', 'relative'], /^error INVALID_PATH: "relative"/],
    [['status', '--key', 'other.key'], /^error NOT_ADMITTED: /],
    [['status', '--peer', dead], /^error UNREACHABLE: .*tcp\/9\//],
    [
      ['status', '--peer', 'p9'],
      /^error UNREACHABLE: no running local peer is called p9; there are p1, p2, p3\n$/,
    ],
    [['cancel', 'no/1'], /^error JOB_UNKNOWN: /],
    [
      ['peer', '--data', join(cwd, '.shoal/peers/p1')],
      /error DATA_DIR_LOCKED: .*p1 is in use by process \d+/,
    ],
    [['peer', '--data', data, '--listen', `/ip4/127.0.0.1/tcp/${port}`], /error PORT_TAKEN: /],
  ]
  try {
    // Peers are processes of their own; the other commands can share one.
    const answers = await Promise.all(
      cases.map(([args]) => (args[0] === 'peer' ? run(...args) : mesh.run(...args))),
    )
    for (const [i, { code, stderr, stdout }] of answers.entries()) {
      const [args, expected] = cases[i]!
      expect(stderr, args.join(' ')).toMatch(expected)
      expect({ args, code, stdout }).toEqual({ args, code: 1, stdout: '' })
      expect(stderr, 'no stack').not.toMatch(/^\s+at /m)
    }
  } finally {
    server.close()
  }
  const asJson = await mesh.run('fs', 'cat', '/nope', '--json')
  expect(JSON.parse(asJson.stderr)).toMatchObject({
    error: { code: 'NOT_FOUND', details: { path: '/nope' } },
  })
})

test('an invalid command line exits with 2 and names the mistake, and --help shows an example', async () => {
  const cases = [
    ['frobnicate'],
    ['fs', 'head', '-n', 'ten', '/x'],
    ['fs', 'put', 'only-one'],
    ['up', '--nonsense'],
  ]
  const answers = await Promise.all(cases.map((args, i) => (i === 0 ? run(...args) : mesh.run(...args))))
  expect(answers.map(({ code }) => code)).toEqual([2, 2, 2, 2])
  expect(answers[0]!.stderr).toContain("unknown command 'frobnicate'")
  expect(answers[1]!.stderr).toMatch(/^error CONFIG_INVALID: --lines: .*"ten"/)
  const help = await run('fs', 'put', '--help')
  expect(help).toMatchObject({ code: 0, stderr: '' })
  expect(help.stdout).toContain('Example:\n  $ shoal fs put ')
})

test('without a mesh, status suggests shoal up and down exits with 0', async () => {
  await using empty = await tempFolder('cli-empty')
  const [status, down] = await Promise.all([mesh.runIn(empty.path, 'status'), mesh.runIn(empty.path, 'down')])
  expect(status.code).toBe(1)
  expect(status.stderr).toMatch(/^error NOT_A_MESH: .*`shoal up`/)
  expect(down).toMatchObject({ code: 0, stdout: 'no peer runs here\n' })
})

test('when a peer cannot start, up shows its error and stops the peers that it started', async () => {
  await using broken = await tempFolder('cli-broken')
  const p2 = join(broken.path, '.shoal', 'peers', 'p2')
  await mkdir(p2, { recursive: true })
  await writeFile(join(p2, 'mesh.json'), 'damaged')
  await writeFile(join(broken.path, '.shoal', 'mesh.key'), `${'0a'.repeat(32)}\n`, { mode: 0o600 })
  const ran = await shoal(['up', '--peers', '2', '--workers', '1'], { cwd: broken.path })
  expect(ran.code).toBe(1)
  expect(ran.stderr).toMatch(/^error DATA_DIR_INVALID: peer p2 did not start: .*mesh\.json is damaged/)
  expect((await mesh.runIn(broken.path, 'down')).stdout).toBe('no peer runs here\n')
})

test('stop and start restart a peer at the same address, and a failed start leaves the others running', async () => {
  const stateOf = async (name: string): Promise<string | undefined> =>
    (await mesh.json<PeerStatus>('status')).members.find(member => member.name === name)?.liveness
  const before = JSON.parse(await readFile(join(cwd, '.shoal/run/p2.json'), 'utf8')) as {
    addresses: string[]
  }
  expect(await ranJson('stop', 'p2')).toEqual({ stopped: ['p2'], killed: [] })
  expect(await stateOf('p2')).toBe('stopped')
  const record = join(cwd, '.shoal/peers/p2/mesh.json')
  const kept = await readFile(record)
  await writeFile(record, '')
  const up = await shoal(['up'], { cwd })
  expect(up.code).toBe(1)
  expect(up.stderr).toMatch(/^error DATA_DIR_INVALID: peer p2 did not start: .*mesh\.json is damaged/)
  expect(up.stderr).toContain('`shoal start p2` tries again')
  expect(up.stdout).toContain('2 peers agree')
  await writeFile(record, kept)
  expect(await ranJson('start', 'p2')).toMatchObject({ started: ['p2'], addresses: before.addresses })
  await waitFor('p2 to be back', async () => (await stateOf('p2')) === 'alive')
  expect(await ranJson('stop', 'p3', '--kill')).toEqual({ stopped: ['p3'], killed: ['p3'] })
  expect(await ranJson('start', 'p3')).toMatchObject({ started: ['p3'] })
  expect((await run('stop', 'p9')).stderr).toContain('there are p1, p2, p3')
})

test('up --foreground runs until Ctrl-C, then stops the mesh and exits with 0', async () => {
  await using place = await tempFolder('cli-foreground')
  const command = startShoal(['up', '--peers', '1', '--workers', '1', '--foreground'], { cwd: place.path })
  await waitFor('the mesh to be up', () => command.output().includes('Ctrl-C stops them'))
  const { pid } = JSON.parse(await readFile(join(place.path, '.shoal/run/p1.json'), 'utf8')) as {
    pid: number
  }
  expect(isAlive(pid)).toBe(true)
  command.kill('SIGINT')
  expect((await command.ended).code).toBe(0)
  expect(isAlive(pid)).toBe(false)
})

test('a peer works with its log file on a full disk, and logs --follow continues after log rotation', async () => {
  await using place = await tempFolder('cli-logs')
  const at = { cwd: place.path }
  const deaf = startShoal(['peer', '--workers', '1', '--log', '/dev/full'], at)
  await waitFor('the peer to serve', () => deaf.output().includes('serves at'))
  expect((await shoal(['status'], at)).stdout).toContain('p1 leads')
  deaf.kill('SIGTERM')
  expect((await deaf.ended).code).toBe(0)
  await shoal(['start', 'p1'], at)
  const following = startShoal(['logs', 'p1', '--follow'], at)
  await waitFor('its lines', () => /^\d\d:\d\d:\d\d this peer leads/m.test(following.output()))
  const { pid } = JSON.parse(await readFile(join(place.path, '.shoal/run/p1.json'), 'utf8')) as {
    pid: number
  }
  await rename(join(place.path, '.shoal/log/p1.log'), join(place.path, 'old.log'))
  process.kill(pid, 'SIGHUP')
  expect(await ranJson('stop', 'p1', '--dir', place.path)).toEqual({ stopped: ['p1'], killed: [] })
  await waitFor('the line of the new file', () => following.output().includes('stopped'))
  following.kill('SIGINT')
  expect((await following.ended).code).toBe(0)
})

test('commands run for a user without a home directory, as in a container', async context => {
  if (process.getuid?.() !== 0) return context.skip('needs root, to be somebody who is unknown here')
  const nobody = { uid: 54_321, gid: 54_321, cwd: '/', env: { PATH: '/usr/bin' } }
  const ran = await promisify(execFile)(process.execPath, [PROGRAM, '--version'], nobody).catch(
    (error: Error & { code?: unknown }) => error,
  )
  if ('code' in ran && ran.code === 'EACCES') return context.skip('others may not read this folder')
  expect(ran).toMatchObject({ stdout: expect.stringMatching(/^\d+\.\d+\.\d+/) })
})

test('up starts only missing peers, down stops all of them, and files survive the restart', async () => {
  const path = uniquePath('kept')
  const bytes = Buffer.from('one\ntwo\n'.repeat(1000))
  expect((await shoal(['fs', 'put', '-', path], { cwd, input: bytes })).code).toBe(0)
  const again = await ranJson<{ started: string[] }>('up')
  expect(again.started).toEqual([])

  const { pid } = JSON.parse(await readFile(join(cwd, '.shoal/run/p2.json'), 'utf8')) as { pid: number }
  expect(isShoal(pid)).toBe(true)
  process.kill(pid, 'SIGKILL')
  await waitFor('p2 to be gone', () => !isAlive(pid))
  expect((await ranJson<{ started: string[] }>('up', '--workers', '1')).started).toEqual(['p2'])

  const pids = [...mesh.pids().values()]
  expect(pids).toHaveLength(3)
  expect(await ranJson('down')).toEqual({ stopped: ['p1', 'p2', 'p3'], killed: [] })
  expect(pids.filter(isAlive)).toEqual([])
  expect([...mesh.pids()]).toEqual([])
  expect(readdirSync(join(cwd, '.shoal', 'run'))).toEqual([])
  expect((await run('down')).stdout).toBe('no peer runs here\n')

  expect((await ranJson<{ started: string[] }>('up', '--workers', '1')).started).toEqual(['p1', 'p2', 'p3'])
  const back = await run('fs', 'get', path, '-')
  expect(back.stdoutBytes.equals(bytes)).toBe(true)
  expect((await run('down')).code).toBe(0)
})

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}
