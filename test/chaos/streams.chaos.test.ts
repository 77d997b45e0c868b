import { existsSync } from 'node:fs'
import { appendFile, cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { below, shuffled, sleep, type Random } from '../../src/base/index.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, ROUNDS, type Round } from '../support/chaos/chaos-rounds.ts'
import { resetMesh } from '../support/chaos/killed-run.ts'
import { shoal } from '../support/cli/cli-process.ts'
import type { LocalCluster } from '../support/cluster/local-cluster.ts'
import type { PeerProcess } from '../support/cluster/peer-process.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { isAlive } from '../support/processes.ts'
import { tempFolder } from '../support/temp-folder.ts'
import { waitFor } from '../support/wait-for.ts'

const PROGRAMS = join(import.meta.dirname, '../fixtures/streams')
const PROGRESS_MS = 180_000
/** The longest pause between two files. */
const ARRIVAL_MS = 1_000
/** Spreads the kills over the steps of a batch. */
const DELAY_MAX_MS = 500
const BAD_FILE = '/inbox/bad/cut.jsonl'

interface Event {
  id: number
  shop: string
  amount: number
  note?: string
}

const cluster = useCluster(3)
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))

test('a table of arriving files and the totals of its changes are exact despite kills, a pause, a bad file, drifting columns and new code', async () => {
  const heal = () => resetMesh(cluster())
  expect(await report.run('streams', Math.ceil(ROUNDS / 20), round => play(cluster(), round), heal)).toEqual(
    [],
  )
})

async function play(peers: LocalCluster, { random, took }: Round): Promise<void> {
  await using mesh = await peers.connect()
  await using control = await tempFolder('streams')
  await cp(PROGRAMS, join(control.path, 'programs'), { recursive: true })
  await mesh.execute(`
    create table events (id bigint, shop varchar, amount bigint);
    create table totals (shop varchar, events bigint, amount double) tblproperties (delta.enableDeletionVectors = true)`)
  const programs = await Promise.all(
    ['load', 'totals'].map(name => Program.submit(peers, mesh, control.path, name)),
  )
  // These choices precede the arrivals, whose number depends on timing, so that a seed repeats them.
  const [killed, paused] = [shuffled(random, programs), programs[below(random, 2)]!]
  const side = below(random, 2) === 0 ? 'before' : 'after'
  await using inbox = new Inbox(mesh, random)

  const bothWrite = async (): Promise<void> => {
    for (const program of programs) await program.writes()
  }
  const survive = async (what: string, fault: () => Promise<unknown>): Promise<void> => {
    await sleep(below(random, DELAY_MAX_MS))
    const startMs = performance.now()
    await fault()
    await peers.heal()
    await bothWrite()
    took(`${what}, until both write`, performance.now() - startMs)
  }
  await bothWrite()
  // Each mishap begins just before a fault, which may then interrupt its handling.
  await mesh.fs.put(BAD_FILE, '{"id":-1,"shop":"shop 0","amount":1}\n{"id":', { parents: true })
  for (const program of killed) await survive(`the peer of ${program.name} killed`, () => program.killPeer())
  inbox.hasNotes = true
  await survive('the leader killed', async () => {
    await (await peers.leader()).kill()
    await peers.leader()
  })
  inbox.hasFractions = true
  await survive('all peers killed', () => Promise.all(peers.peers.map(peer => peer.kill())))
  await survive(`${paused.name} paused ${side} its write`, () => paused.pauseUntilReplaced(side))
  for (const program of killed)
    await survive(`the code of ${program.name} replaced`, () => program.replaceCode())

  const events = await inbox.close()
  const rowsOf = (query: string) => mesh.sql(query, { integers: 'number' }).collect()
  const eventually = (query: string) =>
    expect.poll(() => rowsOf(query), { timeout: PROGRESS_MS, interval: 500 })
  await eventually('select count(distinct id) n from events').toEqual([{ n: events.length }])
  // The totals must also follow changes that are not appends.
  await mesh.execute('optimize events; update events set amount = amount + 1 where id % 7 = 0')
  for (const event of events) if (event.id % 7 === 0) event.amount++
  await eventually('from totals order by shop').toEqual(totalsOf(events))

  for (const program of programs) await program.cancel()
  expect(await mesh.streamFiles('load', { all: true })).toMatchObject([{ path: BAD_FILE, status: 'bad' }])
  expect(await rowsOf('from events order by id')).toEqual(events.map(event => ({ note: null, ...event })))
  expect(await rowsOf('from totals order by shop')).toEqual(totalsOf(events))
}

function totalsOf(events: Event[]) {
  return [...Map.groupBy(events, ({ shop }) => shop)]
    .map(([shop, own]) => ({
      shop,
      events: own.length,
      amount: own.reduce((sum, each) => sum + each.amount, 0),
    }))
    .sort((a, b) => a.shop.localeCompare(b.shop))
}

/** Puts files until it is closed. Their names are random, so most sort before one that is already processed. */
class Inbox implements AsyncDisposable {
  hasNotes = false
  hasFractions = false
  readonly #mesh: Mesh
  readonly #files: { path: string; events: Event[]; isAcknowledged: boolean }[] = []
  readonly #arrivals: Promise<void>
  #isOpen = true

  constructor(mesh: Mesh, random: Random) {
    this.#mesh = mesh
    this.#arrivals = this.#putFiles(random)
  }

  /** Waits until all files are archived. @returns their events, by id */
  async close(): Promise<Event[]> {
    await this[Symbol.asyncDispose]()
    const pathsOf = async pattern => (await this.#mesh.fs.glob(pattern)).map(({ path }) => path)
    await expect.poll(() => pathsOf('/inbox/*/*'), { timeout: PROGRESS_MS }).toEqual([BAD_FILE])
    const archived = (await pathsOf('/archive/*/*/*/*')).map(path =>
      join('/inbox', ...path.split('/').slice(-2)),
    )
    // A put that has failed may still have taken effect.
    const stored = new Set(archived)
    expect(stored.size).toBe(archived.length)
    expect(this.#files.filter(file => file.isAcknowledged && !stored.has(file.path))).toEqual([])
    return this.#files.filter(file => stored.has(file.path)).flatMap(file => file.events)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOpen = false
    await this.#arrivals
  }

  async #putFiles(random: Random): Promise<void> {
    let id = 0
    while (this.#isOpen) {
      const path = `/inbox/${below(random, 4)}/${below(random, 1_000)}-${id}.jsonl`
      const events = Array.from({ length: 1 + below(random, 20) }, () => ({
        id: id++,
        shop: `shop ${below(random, 5)}`,
        // Sums of quarters are exact in any order.
        amount: below(random, 2 ** 30) + (this.hasFractions ? 0.25 : 0),
        ...(this.hasNotes && { note: `note ${id}` }),
      }))
      const text = events.map(event => `${JSON.stringify(event)}\n`).join('')
      const [put] = await Promise.allSettled([this.#mesh.fs.put(path, text, { parents: true })])
      this.#files.push({ path, events, isAcknowledged: put.status === 'fulfilled' })
      await sleep(below(random, ARRIVAL_MS))
    }
  }
}

/** A submitted program of `test/fixtures/streams`. It has no retries, so any error in it fails the round. */
class Program {
  readonly name: string
  readonly #peers: LocalCluster
  readonly #mesh: Mesh
  readonly #control: string
  #id = ''

  private constructor(peers: LocalCluster, mesh: Mesh, control: string, name: string) {
    this.name = name
    this.#peers = peers
    this.#mesh = mesh
    this.#control = control
  }

  static async submit(peers: LocalCluster, mesh: Mesh, folder: string, name: string): Promise<Program> {
    const program = new Program(peers, mesh, join(folder, name), name)
    await mkdir(program.#control)
    await program.#submit()
    return program
  }

  /** Edits the program, and hands its stream over. */
  async replaceCode(): Promise<void> {
    await this.#expectNoFailure()
    const oldId = this.#id
    await appendFile(join(this.#control, `../programs/${this.name}.ts`), `console.log('the new code')\n`)
    await this.#submit('--replace')
    await this.#until('the new code', async () =>
      JSON.stringify(await Array.fromAsync(this.#mesh.runOutput(this.#id))).includes('the new code'),
    )
    expect((await this.#mesh.jobs()).find(({ jobId }) => jobId === oldId)?.status).toBe('cancelled')
  }

  /** Waits until the latest attempt has written another batch. */
  async writes(): Promise<void> {
    const marker = async (): Promise<string> =>
      join(this.#control, `wrote-${(await this.#attempts()).length}`)
    await rm(await marker(), { force: true })
    await this.#until('another write', async () => existsSync(await marker()))
  }

  /** Resolves when the next attempt has begun on another peer. */
  async killPeer(): Promise<void> {
    await this.#replaceAttempt(peer => peer.kill())
  }

  /** Pauses an attempt within a batch, and resumes it when its successor has written. */
  async pauseUntilReplaced(side: 'before' | 'after'): Promise<void> {
    await writeFile(join(this.#control, `pause-${side}`), '')
    const marker = join(this.#control, 'paused')
    await this.#until('the pause', async () => existsSync(marker))
    const pid = Number(await readFile(marker, 'utf8'))
    try {
      // An attempt is replaced only when its peer is silent too.
      await this.#replaceAttempt(async peer => peer.pause())
      await this.writes()
    } finally {
      process.kill(pid, 'SIGCONT')
    }
    // Its peer would kill it at once, so that stays paused while the attempt tries to go on through the others.
    await this.writes()
    await this.writes()
    await this.#peers.heal()
    await waitFor('the end of the resumed attempt', () => !isAlive(pid), PROGRESS_MS)
  }

  async cancel(): Promise<void> {
    await this.#expectNoFailure()
    await this.#mesh.cancelJob(this.#id)
  }

  async #submit(...flags: string[]): Promise<void> {
    const { addresses, dataDirectory } = this.#peers.running()[0]!
    const { code, stdout, stderr } = await shoal(['submit', ...flags, `${this.name}.ts`, this.#control], {
      cwd: join(this.#control, '../programs'),
      env: { SHOAL_PEER: addresses[0], SHOAL_KEY: join(dataDirectory, 'mesh.key') },
    })
    expect(code, stderr).toBe(0)
    this.#id = stdout.trim()
  }

  async #expectNoFailure(): Promise<void> {
    const outcomes = (await this.#attempts()).map(({ end }) => end?.outcome)
    expect(outcomes).toEqual([...Array(outcomes.length - 1).fill('lost'), undefined])
    console.log(`${this.name} had ${outcomes.length} attempts`)
  }

  async #replaceAttempt(fault: (peer: PeerProcess) => Promise<void>): Promise<void> {
    const attempts = await this.#attempts()
    await fault(this.#peers.peers.find(({ id }) => id === attempts.at(-1)!.peer)!)
    await this.#until('the next attempt', async () => (await this.#attempts()).length > attempts.length)
  }

  async #listing() {
    return await waitFor(`the run of ${this.name}`, async () =>
      (await this.#mesh.jobs()).find(({ jobId }) => jobId === this.#id),
    )
  }

  async #attempts() {
    return (await this.#listing()).submitted!.attempts
  }

  /** Fails with the run's attempts and output if the run ends first, or on timeout. */
  async #until(what: string, condition: () => Promise<boolean>): Promise<void> {
    const hasEnded = async (): Promise<boolean> => (await this.#listing()).status !== 'running'
    const waiting = waitFor(what, async () => (await condition()) || (await hasEnded()), PROGRESS_MS)
    if ((await waiting.catch(() => false)) && !(await hasEnded())) return
    const output = await Array.fromAsync(this.#mesh.runOutput(this.#id))
    const details = JSON.stringify([await this.#attempts(), output], undefined, 2)
    throw new Error(`${this.name} did not reach ${what}: ${details}`)
  }
}
