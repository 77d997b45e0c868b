import { globSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { inspect } from 'node:util'
import type { Client } from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startShoal } from '../../support/cli/cli-process.ts'
import { KEYS, TerminalSession } from '../../support/cli/terminal-session.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import {
  failureOf,
  largeTable,
  session,
  untilConnections,
  valuesOf,
} from '../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../support/postgres-server.ts'
import { hasManySeeds, runs } from '../../support/seeds.ts'
import { Dice } from '../../support/sql/dice.ts'

const LOOP = join(import.meta.dirname, 'fixtures/mirror-loop.js')
const WRITERS = 3
const FIRST_SEED = Number(process.env['SHOAL_SEED'] ?? (hasManySeeds ? Date.now() % 1e9 : 1))

function stateOf(rows: readonly object[]): string {
  return rows
    .map(row => JSON.stringify(row))
    .toSorted()
    .join('\n')
}

/** Changes a table in interleaved transactions. Only one commits at a time, so it knows every state that the table has had. */
class ChangingTable {
  readonly states: string[] = []
  readonly #name: string
  readonly #dice: Dice
  readonly #observer: Client
  readonly #writers: Client[]
  #count = 0

  constructor(name: string, dice: Dice, observer: Client, writers: Client[]) {
    this.#name = name
    this.#dice = dice
    this.#observer = observer
    this.#writers = writers
  }

  async create(): Promise<void> {
    await this.#observer.query(`create type ${this.#name}_label as enum ('a');
      create table ${this.#name} (id int primary key, n int, label ${this.#name}_label default 'a');
      insert into ${this.#name} select i, 0 from generate_series(0, 299) i`)
    await this.#record()
    for (const writer of this.#writers) await writer.query('begin')
  }

  /** Each writer has ids of its own, so none waits for another. The first has long transactions. */
  async write(): Promise<void> {
    const [dice, name, n] = [this.#dice, this.#name, ++this.#count]
    const at = dice.between(0, WRITERS - 1)
    const id = (): number => WRITERS * dice.between(0, 110) + at
    const [one, other] = [id(), id()]
    const upsert = `insert into ${name} (id, n) values (${one}, ${n}) on conflict (id) do update set n = ${n}`
    await this.#writers[at]!.query(
      dice.one(
        upsert,
        `savepoint s; ${upsert}; ${dice.one('release s', 'rollback to s')}`,
        `update ${name} set n = ${n} where id in (${one}, ${other})`,
        `delete from ${name} where id = ${one}`,
        `delete from ${name} where id = ${other}; update ${name} set id = ${other} where id = ${one}`,
      ),
    )
    if (dice.chance(at === 0 ? 0.03 : 0.4)) await this.#end(at, dice.chance(0.85) ? 'commit' : 'rollback')
  }

  async alter(): Promise<void> {
    await this.commitAll()
    const [name, n] = [this.#name, ++this.#count]
    const [label] = await valuesOf(this.#observer, `select enum_first(null::${name}_label)`)
    await this.#observer.query(
      this.#dice.one(
        `alter table ${name} add c${n} int default ${n}`,
        `alter table ${name} alter n type int using n + 1`,
        `alter type ${name}_label rename value '${label}' to 'l${n}'`,
        `vacuum (full, freeze) ${name}`,
      ),
    )
    await this.#record()
  }

  async commitAll(): Promise<void> {
    for (const at of this.#writers.keys()) await this.#end(at, 'commit')
  }

  async #end(at: number, command: string): Promise<void> {
    await this.#writers[at]!.query(`${command}; begin`)
    await this.#record()
  }

  async #record(): Promise<void> {
    this.states.push(stateOf((await this.#observer.query(`table ${this.#name}`)).rows))
  }
}

describe.runIf(testsPostgres)('PostgreSQL and a mesh', () => {
  const postgres = usePostgres()
  const cluster = useCluster(1)
  const command = () => {
    const { addresses, dataDirectory } = cluster().peers[0]!
    const env = {
      SHOAL_PEER: addresses[0]!,
      SHOAL_KEY: join(dataDirectory, 'mesh.key'),
      DATABASE_URL: postgres().url,
    }
    return { cwd: cluster().directory, env }
  }

  test.each(Array.from({ length: runs(1, 5) }, (_, at) => FIRST_SEED + at))(
    'every version of a mirror that is killed again and again is a state that its source had, with SHOAL_SEED=%i',
    async seed => {
      const { url, client } = postgres()
      const [name, dice] = [`changing_${seed}`, new Dice(seed)]
      const writers = await Promise.all(Array.from({ length: WRITERS }, () => session(url)))
      const source = new ChangingTable(name, dice, client, writers)
      await source.create()
      for (let round = 0; round < runs(3, 8); round++) {
        const loop = startShoal(['run', LOOP, name], command())
        onTestFinished(() => loop.kill('SIGKILL'))
        let hasEnded = false
        const ended = loop.ended.finally(() => (hasEnded = true))
        const writeUntil = async (isDone: () => boolean): Promise<void> => {
          while (!isDone()) {
            expect(hasEnded, loop.output()).toBe(false)
            await source.write()
            await pause(dice.between(0, 60))
          }
        }
        const refreshes = (): number => loop.output().split('refreshed').length - 1
        await writeUntil(() => refreshes() >= 2)
        await source.alter()
        await writeUntil(() => refreshes() >= 4)
        await writeUntil(() => dice.chance(0.1))
        loop.kill('SIGKILL')
        await ended
      }
      await source.commitAll()

      const mesh = await cluster().connect()
      const { version: last } = await mesh.mirrorPostgres(url, name, { into: name })
      let at = 0
      for (let version = 0; version <= last; version++) {
        // Starting from the previous one also shows that the mirror never goes back.
        at = source.states.indexOf(stateOf(await mesh.table(name, { version }).collect()), at)
        expect(at, `version ${version}`).not.toBe(-1)
      }
      expect(source.states[at]).toBe(source.states.at(-1))
      const history = await (await mesh.execute(`describe history ${name}`)).table!.collect()
      expect(history.map(commit => commit['operation'])).toContain('MERGE')
    },
  )

  test('workers pack the pieces of a read into one file of a table', async () => {
    const { url, client } = postgres()
    const mesh = await cluster().connect()
    await client.query(
      'create table pieces as select i as id, md5(i::text) as digest from generate_series(1, 200000) i',
    )
    const pieces = mesh.read.postgres(url, 'pieces', { tuning: { parts: 1 } })
    expect(await pieces.saveAsTable('pieces')).toMatchObject({ rowCount: 200_000 })
    expect(await mesh.fs.glob('/tables/pieces/data-*/*.parquet')).toHaveLength(1)
    expect(await mesh.sql('select distinct id from pieces where digest = md5(id::text)').count()).toBe(
      200_000,
    )
  })

  test('the password reaches no file, log, job or event of a peer', async () => {
    const { url, client } = postgres()
    const mesh = await cluster().connect()
    await client.query(`${largeTable('large')}; create table copied (id int primary key)`)
    await mesh.read.postgres(url, 'large').select('id').saveToPostgres(url, 'copied')
    expect(await mesh.mirrorPostgres(url, 'copied', { into: 'copied' })).toMatchObject({
      fetchedRows: 12_000,
    })
    await failureOf(mesh.read.postgres(url, 'missing').saveAsTable('missing'))

    const jobs = await mesh.jobs()
    const events = await Promise.all(
      jobs.slice(-5).map(({ jobId }) => Array.fromAsync(mesh.jobEvents(jobId))),
    )
    const reported = inspect([jobs, events], { depth: null, maxArrayLength: null, maxStringLength: null })
    expect(reported).toContain('saveToPostgres')
    const paths = globSync('**', { cwd: cluster().directory }).map(path => join(cluster().directory, path))
    const stored = paths.flatMap(path =>
      statSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path, 'latin1') : [],
    )
    expect(stored.some(content => content.includes('mirrorPosition'))).toBe(true)
    expect([reported, ...stored].filter(text => text.includes(new URL(url).password))).toEqual([])
  })

  test('the REPL shows the progress of a copy, and Ctrl-C ends its transaction', async () => {
    await using terminal = new TerminalSession(['repl'], command())
    await terminal.expect(/shoal> /)
    const query = `select repeat('x', 1000), pg_sleep((i / 500) * 1000)::text from generate_series(1, 500) i`
    terminal.type(`await mesh.read.postgres(process.env.DATABASE_URL, { query: "${query}" }).count()`)
    await terminal.expect(/read\.postgres: 4\d\d rows/)
    terminal.press(KEYS.ctrlC)
    await terminal.expect(/interrupted/)
    await untilConnections(postgres().client, 0)
  })
})
