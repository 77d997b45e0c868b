import { afterAll, expect, test } from 'vitest'
import { below, hasCode, shuffled, sleep, toWire } from '../../src/base/index.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const WRITERS = 4
const BATCH_ROWS = 50
/** Appends that are acknowledged before the fault, and again after it. */
const APPENDS = 6
const APPENDS_MS = 180_000

const cluster = useCluster(5)
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))

/** Clients that append numbered batches to one table until they are stopped. A batch that fails is not tried again. */
class Appends implements AsyncDisposable {
  readonly acknowledged: string[] = []
  readonly failed = new Map<string, unknown>()
  /** Those that INSERT reported. */
  readonly versions: (number | undefined)[] = []
  readonly #table: string
  readonly #writers: Promise<void>[]
  #isStopped = false

  constructor(table: string, clients: readonly Mesh[], took: (what: string, ms: number) => void) {
    this.#table = table
    this.#writers = clients.map(async (mesh, writer) => {
      for (let number = 0; !this.#isStopped; number++) {
        const batch = `${writer}-${number}`
        const startMs = performance.now()
        try {
          await this.#append(mesh, batch, (writer + number) % 3)
          this.acknowledged.push(batch)
          took('an append', performance.now() - startMs)
        } catch (error) {
          this.failed.set(batch, error)
          await sleep(100)
        }
      }
    })
  }

  async #append(mesh: Mesh, batch: string, way: number): Promise<void> {
    const query = `select $1 as batch, i::int as n, (i % 2)::int as half from range(${BATCH_ROWS}) t(i)`
    if (way === 0) {
      this.versions.push(
        (await mesh.execute(`insert into ${this.#table} ${query}`, { values: [batch] })).version,
      )
      return
    }
    const rows = Array.from({ length: BATCH_ROWS }, (_, n) => ({ batch, n, half: n % 2 }))
    const source = way === 1 ? mesh.sql(query, { values: [batch] }) : mesh.parallelize(rows, 2)
    await source.saveAsTable(this.#table, { mode: 'append' })
  }

  async advance(): Promise<void> {
    const wanted = this.acknowledged.length + APPENDS
    await waitFor(
      'appends',
      () => {
        if (this.acknowledged.length >= wanted) return true
        throw [...this.failed.values()].at(-1) ?? new Error('none has failed')
      },
      APPENDS_MS,
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#writers)
  }
}

async function audit(mesh: Mesh, table: string, { acknowledged, failed, versions }: Appends): Promise<void> {
  const found = new Map<string, number[]>()
  for (const { batch, n } of await mesh
    .sql<{ batch: string; n: number }>(`from ${table} order by n`)
    .collect())
    found.set(batch, [...(found.get(batch) ?? []), n])
  const whole = Array.from({ length: BATCH_ROWS }, (_, n) => n)
  // Only an append whose outcome is reported as unknown may have taken effect without an acknowledgement.
  const inDoubt = [...failed].flatMap(([batch, error]) =>
    hasCode(error, 'UNKNOWN_OUTCOME') && found.has(batch) ? [batch] : [],
  )
  expect(found).toEqual(new Map([...acknowledged, ...inDoubt].map(batch => [batch, whole])))
  expect(new Set(versions).size).toBe(versions.length)
  expect(versions).not.toContain(undefined)
  const codes = [...failed.values()].map(error => toWire(error).code)
  expect(codes.filter(code => ['WRITE_CONFLICT', 'ALREADY_EXISTS', 'INTERNAL'].includes(code))).toEqual([])
}

test('each acknowledged row appears exactly once when peers are killed during appends to a table', async () => {
  const failures = await report.run(
    'kill peers during appends to a table',
    Math.ceil(ROUNDS / 2),
    async ({ round, random, took }) => {
      const table = `events_${round}`
      const attached = shuffled(random, cluster().running()).slice(0, WRITERS)
      await using stack = new AsyncDisposableStack()
      const clients: Mesh[] = []
      for (const peer of attached) clients.push(stack.use(await cluster().connect(peer)))
      const partitioning = below(random, 2) === 0 ? 'partitioned by (half)' : ''
      await clients[0]!.execute(
        `create table ${table} (batch varchar not null, n int, half int) ${partitioning}`,
      )
      await using appends = new Appends(table, clients, took)
      await appends.advance()
      await sleep(below(random, 500))
      await (round % 2 === 1 ? await cluster().leader() : attached[0]!).kill()
      await appends.advance()
      await appends[Symbol.asyncDispose]()
      console.log(
        `round ${round}: ${appends.acknowledged.length} appends acknowledged, ${appends.failed.size} failed`,
      )
      for (const [batch, error] of appends.failed) console.log(`  ${batch}: ${String(error)}`)
      await audit(stack.use(await cluster().connect()), table, appends)
    },
    () => cluster().heal(),
  )
  expect(failures).toEqual([])
})

test('no deleted row returns when peers are killed while several writers change one file', async () => {
  const rowCount = 10_000
  const failures = await report.run(
    'kill peers during changes with deletion vectors',
    Math.ceil(ROUNDS / 2),
    async ({ round, random }) => {
      const table = `marked_${round}`
      const attached = shuffled(random, cluster().running()).slice(0, WRITERS)
      await using stack = new AsyncDisposableStack()
      const clients: Mesh[] = []
      for (const peer of attached) clients.push(stack.use(await cluster().connect(peer)))
      await clients[0]!.execute(
        `create table ${table} tblproperties (delta.enableDeletionVectors = true) as select range::int as id from range(${rowCount})`,
      )
      // Even ids are deleted, and odd ones negated.
      const acknowledged: number[] = []
      const inDoubt: number[] = []
      let lastId = 0
      const stop = new AbortController()
      stack.defer(() => stop.abort())
      const writers = clients.map(async mesh => {
        while (!stop.signal.aborted) {
          const id = ++lastId
          try {
            await mesh.execute(
              `${id % 2 === 0 ? `delete from ${table}` : `update ${table} set id = -id`} where id = ${id}`,
            )
            acknowledged.push(id)
          } catch (error) {
            if (hasCode(error, 'UNKNOWN_OUTCOME')) inDoubt.push(id)
            await sleep(100)
          }
        }
      })
      const advance = (wanted: number) => waitFor('changes', () => acknowledged.length >= wanted, APPENDS_MS)
      await advance(5)
      await sleep(below(random, 500))
      await (round % 2 === 1 ? await cluster().leader() : attached[0]!).kill()
      await advance(acknowledged.length + 5)
      stop.abort()
      await Promise.all(writers)

      const mesh = stack.use(await cluster().connect())
      const found = (await mesh.sql<{ id: number }>(`from ${table} order by abs(id)`).collect()).map(
        ({ id }) => id,
      )
      const changed = new Set([...acknowledged, ...inDoubt.filter(id => !found.includes(id))])
      const ids = Array.from({ length: rowCount }, (_, id) => id)
      expect(found).toEqual(
        ids.filter(id => !changed.has(id) || id % 2 === 1).map(id => (changed.has(id) ? -id : id)),
      )
      expect(await mesh.fs.glob(`/tables/${table}/**/*.bin`)).not.toEqual([])
    },
    () => cluster().heal(),
  )
  expect(failures).toEqual([])
})
