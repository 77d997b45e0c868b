import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { zstdDecompressSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Recorded } from '../../../scripts/fixture/record.ts'
import type { SqlJobIds } from '../../../scripts/fixture/sql-contents.ts'
import { complaint } from '../../../scripts/surface/list.ts'
import { connect, createPeer, viewJob, type Mesh } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { commandEnvironment, type CommandResult } from '../../support/cli/cli-process.ts'
import { startPostgres, testsPostgres } from '../../support/postgres-server.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { unpackTar } from '../../support/releases/tar.ts'
import { waitFor } from '../../support/wait-for.ts'
import { WebHdfsClient } from '../../support/web/webhdfs-client.ts'
import { findMesh } from '../../../src/node/client/find-mesh.ts'

/**
 * docs/reference/compatibility.md: data stored by any earlier release stays readable. The README of each
 * fixture lists its contents.
 */

const FIXTURES = new URL('../../fixtures/', import.meta.url)
const OUTPUTS = fileURLToPath(new URL('../../../scripts/surface/outputs.ts', import.meta.url))

/** The mesh of the fixture whose tests run. */
let stored: CliMesh

async function unpack(archive: string, folder: string): Promise<void> {
  await unpackTar(zstdDecompressSync(readFileSync(new URL(archive, FIXTURES))), folder)
}

async function open(fixture: string): Promise<void> {
  stored = new CliMesh('compatibility')
  await unpack(`${fixture}/mesh.tar.zst`, stored.cwd)
  await stored.up('--workers', '1', '--http', '127.0.0.1:0')
}

async function run(...args: string[]): Promise<CommandResult> {
  const ran = await stored.run(...args)
  expect(ran, ran.stderr).toMatchObject({ code: 0 })
  return ran
}

async function expectChecksums(fixture: string, count: number): Promise<void> {
  const sums = readFileSync(new URL(`${fixture}/checksums.txt`, FIXTURES), 'utf8')
  const paths = sums.split('\n').flatMap(line => line.split('  ')[1] ?? [])
  expect(paths).toHaveLength(count)
  expect((await run('fs', 'checksum', ...paths)).stdout).toBe(sums)
}

/** @returns a function that runs a query over HTTP, as that reader */
async function logIn(reader: string, password: string) {
  const { url } = await stored.json<{ url: string }>('open', '--print')
  const headers = { authorization: `Basic ${btoa(`${reader}:${password}`)}` }
  return async (sql: string) => {
    const body = JSON.stringify({ sql })
    return await (await fetch(new URL('/api/v1/sql', url), { method: 'POST', headers, body })).json()
  }
}

const upTo = (length: number): number[] => Array.from({ length }, (_, n) => n)

describe.each(['0.7', '0.6', '0.5'])('a mesh of %s.0', release => {
  const recorded: Recorded = JSON.parse(
    readFileSync(new URL(`mesh-${release}/recorded.json`, FIXTURES), 'utf8'),
  )
  let mesh: Mesh
  const query = (text: string) => mesh.sql(text, { integers: 'number' }).collect()
  const valuesOf = async (table: string) => (await query(`from ${table} order by 1`)).flatMap(Object.values)

  beforeAll(async () => {
    await open(`mesh-${release}`)
    mesh = await connect({ from: stored.cwd })
  })
  afterAll(async () => {
    await mesh?.close()
    await stored[Symbol.asyncDispose]()
  })

  test('every replica matches its checksum', async () => {
    await run('fs', 'verify', '/')
  })

  describe.each(['before', 'after'] as const)('state written %s the Raft snapshot', when => {
    const { txns, jobId, runId, password, timedPassword } = recorded[when]

    if (!['0.5', '0.6'].includes(release)) {
      test('a reader keeps its password and its timeout', async () => {
        const name = `${when}_timed`
        expect(await stored.json('reader', 'list')).toContainEqual({
          name,
          tables: [`${when}_marked`],
          timeoutMs: 120_000,
        })
        const ask = await logIn(name, timedPassword)
        expect(await ask(`select amount from ${when}_marked where id = 7`)).toMatchObject({
          rows: [{ amount: 50 }],
        })
      })

      test('deletion vectors hide their rows, and a DELETE adds to them', async () => {
        const table = `${when}_marked`
        const commit = await run('fs', 'cat', `/tables/${table}/_delta_log/${'2'.padStart(20, '0')}.json`)
        expect(commit.stdout).toContain('"cardinality":11')
        const rows = upTo(1_000)
          .filter(id => id % 100 !== 0)
          .map(id => ({ id, amount: id === 7 ? 50 : 1 }))
        expect(await query(`from ${table} order by id`)).toEqual(rows)
        expect(
          await query(`select amount, _change_type from table_changes('${table}', 2, 2) order by 1`),
        ).toEqual([
          { amount: 1, _change_type: 'delete' },
          { amount: 50, _change_type: 'insert' },
        ])
        await mesh.execute(`delete from ${table} where id = 1`)
        expect(await query(`from ${table} order by id`)).toEqual(rows.slice(1))
      })

      test.runIf(testsPostgres)(
        'a mirror keeps its rows, and copies everything once from another server',
        async () => {
          const into = `${when}_mirror`
          expect(await query(`from ${into} order by id`)).toEqual(
            upTo(100).map(id => ({ id, state: id === 7 ? 'closed' : 'open' })),
          )
          await using resources = new AsyncDisposableStack()
          const { url, client } = await startPostgres(resources)
          await client.query(
            "create table tickets (id integer primary key, state text); insert into tickets values (1, 'moved')",
          )
          for (const isIncremental of [false, true])
            expect(await mesh.mirrorPostgres(url, 'tickets', { into })).toMatchObject({ isIncremental })
          expect(await query(`from ${into}`)).toEqual([{ id: 1, state: 'moved' }])
        },
      )

      test('an unfinished range comes again with its txn, and each table takes it once', async () => {
        const range = (start: bigint, end: bigint) => [
          { key: 'east', start: 2n ** 60n + start, end: 2n ** 60n + end },
        ]
        const tables = [`${when}_lengths`, `${when}_length_copies`]
        const options = { checkpoint: `${when}-ranges`, bounds: () => range(0n, 9n) }
        const batches = []
        for await (const { ranges, txn } of mesh.newRanges('topic', options)) {
          batches.push({ ranges, txn })
          const lengths = mesh.parallelize(ranges.map(({ start, end }) => ({ length: end - start })))
          for (const table of tables) await lengths.saveAsTable(table, { mode: 'append', ...txn })
        }
        expect(batches).toEqual([
          { ranges: range(2n, 5n), txn: txns.ranges },
          { ranges: range(5n, 9n), txn: { ...txns.ranges, txnVersion: 2 } },
        ])
        for (const table of tables) expect(await valuesOf(table), table).toEqual([2, 3, 4])
      })

      test('an interrupted loop of new rows goes on with the missing ones', async () => {
        const missingIn = `${when}_handled`
        expect(await valuesOf(missingIn)).toHaveLength(4)
        const source = mesh.sql('select i::int as id from range(10) t(i)')
        for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn }))
          await rows.saveAsTable(missingIn, { mode: 'append' })
        expect(await valuesOf(missingIn)).toEqual(upTo(10))
      })
    }

    if (release !== '0.5') {
      test('a reader logs in, and reads a widened column but no other table', async () => {
        const ask = await logIn(when, password)
        expect(await ask(`from ${when}_widened order by n`)).toMatchObject({
          columns: [{ type: 'BIGINT' }],
          rows: [{ n: 1 }, { n: 5_000_000_000 }],
        })
        expect(JSON.stringify(await ask(`from ${when}_altered`))).toContain('there is no table')
      })

      test('files stay archived, set aside and skipped', async () => {
        const checkpoint = `${when}-uploads`
        expect(await Array.fromAsync(mesh.newFiles(`/${when}/uploads`, { checkpoint }))).toEqual([])
        expect(await mesh.streamFiles(checkpoint)).toMatchObject([
          { path: `/${when}/uploads/bad.jsonl`, status: 'bad' },
          { path: `/${when}/uploads/unwanted.jsonl`, status: 'skipped' },
        ])
        expect(await mesh.jsonLines(`/${when}/archive/**/*.jsonl`).collect()).toEqual([{ id: 1 }])
      })
    }

    test('files, saved datasets and an altered table keep their content', async () => {
      const lines = upTo(3_000).map(n => `line é ${n}\n`)
      expect((await run('fs', 'cat', `/${when}/long.txt`)).stdout).toBe(`${lines.join('')}appended\n`)
      for (const format of ['jsonl', 'parquet'])
        expect(await query(`select n, town from '/${when}/${format}' order by n`), format).toEqual(
          upTo(30).map(n => ({ n, town: `town${n % 2}` })),
        )
      expect(await query(`from ${when}_altered`)).toEqual([{ id: 1, fish: 'pike' }])
    })

    test('an unfinished batch of files comes again with its txn, and each table takes it once', async () => {
      const batches = []
      for await (const { paths, txn } of mesh.newFiles(`/${when}/inbox`, { checkpoint: `${when}-files` })) {
        const append = (table: string) => mesh.jsonLines(paths).saveAsTable(table, { mode: 'append', ...txn })
        const saves = [await append(`${when}_events`), await append(`${when}_copies`)]
        batches.push({ paths, txn, skipped: saves.map(({ skipped }) => skipped) })
      }
      const pathOf = (id: number): string => `/${when}/inbox/${id}.jsonl`
      expect(batches).toEqual([
        { paths: [pathOf(2), pathOf(3)], txn: txns.files, skipped: [true, false] },
        { paths: [pathOf(4)], txn: { ...txns.files, txnVersion: 2 }, skipped: [false, false] },
      ])
      for (const table of ['events', 'copies'])
        expect(await valuesOf(`${when}_${table}`), table).toEqual([1, 2, 3, 4])
    })

    test('an unfinished batch of changes comes again with its txn, and each table takes it once', async () => {
      const tables = [`${when}_ledger`, `${when}_audit`]
      const seen = []
      for await (const { rows, txn } of mesh.tableChanges(`${when}_stock`, {
        checkpoint: `${when}-changes`,
      })) {
        seen.push(txn)
        for (const table of tables)
          await mesh.execute(
            `insert into ${table} select if(_change_type = 'insert', amount, -amount) from changes`,
            {
              tables: { changes: rows },
              ...txn,
            },
          )
      }
      expect(seen).toEqual([txns.changes])
      for (const table of tables) expect(await valuesOf(table), table).toEqual([-10, 10, 25])
    })

    test('an unfinished job with pruned rows and a udf keeps its parts, and computes the last', async () => {
      await mesh.detachedJob(jobId).wait()
      expect(JSON.stringify(await mesh.jobHistory(jobId))).toContain('reads only day, id, price')
      const saved = await query(`from '/${when}/labelled' order by id`)
      const ids = upTo(60).filter(id => id % 3 !== 2)
      expect(saved).toMatchObject(
        ids.map(id => ({ id, price: 2 * id, label: `${when} #${id.toString(16)}` })),
      )
      // The part with the id 0 was unfinished.
      expect(saved[0]).toMatchObject({ isEarly: false })
      expect(saved.filter(row => row['isEarly'])).toHaveLength(31)
    })

    test('an interrupted backfill starts again with its due time', async () => {
      const output = await Array.fromAsync(mesh.runOutput(runId, { follow: true }))
      expect(output.flatMap(({ stream, text }) => (stream === 'stdout' ? text : []))).toEqual([
        '2025\n',
        '2025\n',
      ])
      const runs = (await mesh.jobs()).filter(({ name }) => name === `${when}-yearly`)
      expect(runs.map(({ status }) => status)).toEqual(['done', 'done'])
    })
  })
})

describe('SQL that 0.5.0 stored with DuckDB 1.5', () => {
  const jobIds: SqlJobIds = JSON.parse(readFileSync(new URL('sql-0.5/recorded.json', FIXTURES), 'utf8'))
  const IDS = upTo(60)
  const rowOf = (id: number) => ({
    id,
    'main."trim"(shop)': `s${id % 12}`,
    'CAST(id AS VARCHAR)': String(id),
    'main.list_value(id)': [id],
    next: [id + 1],
    rest: null,
    // A partial match would also accept s10 and s11.
    matches: id % 12 === 1,
    unset: null,
    pair: `(${id}, ${Math.floor(id / 30)})`,
  })
  const totalOf = (shop: number): number => IDS.filter(id => id % 12 === shop).reduce((a, b) => a + b)
  let mesh: Mesh

  async function savedLines(job: keyof SqlJobIds) {
    await mesh.detachedJob(jobIds[job]).wait()
    const rows = await mesh.jsonLines<{ id: number; isEarly?: boolean }>(`/${job}`).collect()
    return rows.toSorted((a, b) => a.id - b.id)
  }

  beforeAll(async () => {
    await open('sql-0.5')
    mesh = await connect({ from: stored.cwd })
  })
  afterAll(async () => {
    await mesh?.close()
    await stored[Symbol.asyncDispose]()
  })

  test('a join keeps its finished parts, and computes the last from a new shuffle', async () => {
    const rows = await savedLines('shuffled')
    expect(rows).toEqual(
      IDS.map(id => ({ ...rowOf(id), total: totalOf(id % 12), isEarly: expect.any(Boolean) })),
    )
    // The part with the id 0 was unfinished.
    expect(rows[0]).toMatchObject({ isEarly: false })
    expect(rows.map(({ isEarly }) => isEarly)).toContain(true)
  })

  test('an unfinished query finds the unaliased column of its subquery', async () => {
    expect(await savedLines('whole')).toEqual(IDS.filter(id => id % 12 !== 0).map(rowOf))
  })

  test('views keep their meaning and their column names', async () => {
    expect(await mesh.sql('from expressions order by id').collect()).toEqual(IDS.map(rowOf))
    expect(await mesh.sql('from totals order by total').collect()).toEqual(
      upTo(12).map(shop => ({ shop: `s${shop}`, total: totalOf(shop) })),
    )
  })

  test('a schedule runs its SQL with the same meaning', async () => {
    const runId = await mesh.triggerSchedule('report')
    const output = await Array.fromAsync(mesh.runOutput(runId, { follow: true }))
    await expect(mesh.sql('from report').collect(), output.map(({ text }) => text).join('')).resolves.toEqual(
      [{ 'upper(main."trim"(shop))': 'S1', next: [totalOf(1) + 1], rest: null }],
    )
  })
})

describe('a mesh of 0.4.0', () => {
  /** What `program.mjs` prints after its mode and attempt: from its package, module, variable, file and time zone. */
  const PRINTED = '2000 20 perch 9\n'
  let mesh: Mesh
  const query = (text: string) => mesh.sql(text, { integers: 'number' }).collect()

  async function endOf(runId: string) {
    return await waitFor(`the end of run ${runId}`, async () =>
      (await mesh.jobs()).find(({ jobId, status }) => jobId === runId && status !== 'running'),
    )
  }

  async function outputOf(runId: string, stream = 'stdout'): Promise<string[]> {
    const pieces = await Array.fromAsync(mesh.runOutput(runId))
    return pieces.filter(piece => piece.stream === stream).map(({ text }) => text)
  }

  beforeAll(async () => {
    await open('mesh-0.4')
    mesh = await connect({ from: stored.cwd })
  })
  afterAll(async () => {
    await mesh?.close()
    await stored[Symbol.asyncDispose]()
  })

  test('files keep their content, in every replica', async () => {
    await expectChecksums('mesh-0.4', 6)
    await run('fs', 'verify', '/')
  })

  test('schedules can be exported, with the names of their variables', async () => {
    const names = ['after-overdue', 'after-paused', 'before-overdue', 'before-paused']
    expect(JSON.parse((await run('schedule', 'export', 'schedules', '--json')).stdout)).toEqual(
      names.map(name => ({ name, variables: [expect.any(String)] })),
    )
  })

  describe.each([
    {
      when: 'before',
      jobs: { result: '0c67370a3706/1', failed: '023e51beaaa0/1', declared: '1dc0affd43c5/1' },
      runs: { done: '2cddce0fae48/0', failed: '5eafc13b893e/0', cancelled: '731819412e36/0' },
      open: { waiting: 'f257f5ea2efe/0', interrupted: '67890b107772/0' },
      updatedAt: '2026-12-29T10:12:36.226Z',
      dueAt: '2026-12-29T10:13:37.000Z',
    },
    {
      when: 'after',
      jobs: { result: 'becec09ebae5/1', failed: '2ae563826d34/1', declared: '3d0bec4a1085/1' },
      runs: { done: 'f5ead7a82019/0', failed: '2ea5671f9896/0', cancelled: 'fc6922672236/0' },
      open: { waiting: '521cd58341df/0', interrupted: 'b39519483d0a/0' },
      updatedAt: '2026-12-29T10:14:05.813Z',
      dueAt: '2026-12-29T10:14:53.000Z',
    },
  ])('state written $when the Raft snapshot', ({ when, jobs, runs, open: openRuns, updatedAt, dueAt }) => {
    test('packed files, the trash and a quota are preserved', async () => {
      await mesh.fs.undelete(`/${when}/small/12.txt`)
      const small = upTo(23).map(n => `${when} ${n + 1}`)
      expect((await mesh.textFile(`/${when}/small`).collect()).sort()).toEqual(small.sort())
      expect(await mesh.fs.quota(`/${when}/files`)).toMatchObject({
        names: { limit: 50 },
        bytes: { limit: 2 ** 30 },
      })
    })

    test('changed tables keep their rows, types, history and transactions', async () => {
      const table = `${when}_stock`
      const kept = (id: number) => ({
        id,
        price: id / 4,
        at: new Date(id * 3_600_000),
        tags: [`t${id}`],
        note: null,
      })
      expect(await query(`select * replace (price::double as price) from ${table} order by id`)).toEqual([
        kept(0),
        { ...kept(1), price: 9.5 },
        { ...kept(3), note: 'merged' },
        kept(4),
        kept(5),
        { id: 6, price: null, at: null, tags: null, note: 'new' },
      ])
      const local = mesh.sql(`select t.at::varchar as text from ${table} t where id = 0`, {
        timeZone: 'Asia/Tokyo',
      })
      expect(await local.collect()).toEqual([{ text: '1970-01-01 09:00:00+09' }])
      const { table: history } = await mesh.execute(`describe history ${table}`)
      expect((await history?.collect())?.map(row => row['operation'])).toEqual([
        'RESTORE',
        'TRUNCATE',
        'OPTIMIZE',
        'MERGE',
        'ADD COLUMNS',
        'DELETE',
        'UPDATE',
        'WRITE',
      ])
      const earlier = `select count(*) as n, max(price)::double as top from ${table} at (timestamp => '${updatedAt}')`
      expect(await query(earlier)).toEqual([{ n: 6, top: 9.5 }])
      expect(await query(`from ${when}_dear union all from ${when}_vacuumed order by 1`)).toEqual(
        [1, 2, 5].map(id => ({ id })),
      )
      const repeated = { mode: 'append', txnAppId: 'loader', txnVersion: 7 } as const
      expect(await mesh.sql('select 7 as id').saveAsTable(table, repeated)).toMatchObject({
        skipped: true,
        version: 7,
      })
    })

    test('saved rows keep their types and their class', async () => {
      expect(await mesh.parquet(`/${when}/typed`).collect()).toEqual([
        { day: new Date('2025-01-02'), price: 1.1, at: new Date(5), box: { n: 1 }, by: { a: 2 } },
      ])
      expect(await mesh.sql(`from '/${when}/empty'`).columns()).toEqual([{ name: 'n', type: 'SMALLINT' }])
      await using other = await connect({ from: stored.cwd })
      class Money {
        cents = 0
      }
      other.registerClass(Money)
      expect(await other.objectFile(`/${when}/objects`).collect()).toStrictEqual([
        Object.assign(new Money(), { cents: 7 }),
      ])
    })

    test('an unfetched result, its events and the error of a failed job are preserved', async () => {
      const sums = await mesh.detachedJob<[number, number][]>(jobs.result).result({ keep: true })
      expect(Object.fromEntries(sums)).toEqual({ 0: 1_683, 1: 1_617, 2: 1_650 })
      const types = (await mesh.jobHistory(jobs.result)).events.map(({ type }) => type)
      expect([types[0], types.includes('task-output'), types.at(-1)]).toEqual([
        'job-started',
        true,
        'job-ended',
      ])
      await expect(mesh.detachedJob(jobs.failed).wait()).rejects.toMatchObject({
        code: 'TASK_FAILED',
        cause: { code: 'E_FISH' },
      })
    })

    test('an unfinished typed save keeps its parts, so its keys go to the same partitions', async () => {
      await mesh.detachedJob(jobs.declared).wait()
      const saved = await mesh.parquet(`/${when}/declared`).collect()
      expect(saved.toSorted((a, b) => Number(a['n']) - Number(b['n']))).toMatchObject(
        upTo(40).map(n => ({ n, price: (2 * n + 59) / 4, tags: [1_000] })),
      )
      expect(saved.filter(row => row['early'])).toHaveLength(34)
    })

    test('ended runs keep their outcome and their output', async () => {
      expect(await Promise.all([runs.done, runs.failed, runs.cancelled].map(endOf))).toMatchObject([
        { status: 'done', name: `${when}-done` },
        { status: 'failed', submitted: { attempts: [{ end: { exitCode: 3 } }] } },
        { status: 'cancelled' },
      ])
      expect(await outputOf(runs.done)).toEqual([`save é 1 ${PRINTED}`])
      expect(await outputOf(runs.failed, 'stderr')).toEqual(['on stderr\n'])
    })

    test('waiting and interrupted runs start again, with their bundle and variables', async () => {
      for (const [mode, runId] of Object.entries({ retry: openRuns.waiting, hold: openRuns.interrupted })) {
        const { status, submitted } = await endOf(runId)
        const output = await outputOf(runId)
        expect([status, output[0], output.at(-1)]).toEqual([
          'done',
          `${mode} é 1 ${PRINTED}`,
          `${mode} é ${submitted?.attempts.length} ${PRINTED}`,
        ])
      }
    })

    test('an overdue schedule runs for its latest missed time, and a paused one stays paused', async () => {
      const { jobId, submitted } = await waitFor('the overdue run', async () =>
        (await mesh.jobs()).find(job => job.name === `${when}-overdue` && job.jobId !== openRuns.interrupted),
      )
      // It is due once a year.
      expect(new Date(submitted?.scheduledMs ?? 0).toISOString().slice(4)).toBe(dueAt.slice(4))
      expect(await endOf(jobId)).toMatchObject({ status: 'done' })
      const schedules = (await mesh.schedules()).filter(({ name }) => name.startsWith(when))
      expect(schedules).toMatchObject([
        { name: `${when}-overdue`, timeZone: 'Asia/Tokyo', nextMs: expect.any(Number) },
        { name: `${when}-paused`, cron: '*/5 * * * * *', last: { status: 'done' } },
      ])
      expect(schedules[1]).not.toHaveProperty('nextMs')
    })

    test('the leader removes the snapshot of a killed sync', async () => {
      await expect
        .poll(() => mesh.fs.snapshots(`/${when}/small`), { timeout: 120_000, interval: 500 })
        .toEqual([])
    })
  })

  test('a restarted run saves the result of its job', async () => {
    await endOf('521cd58341df/0')
    expect(await mesh.textFile('/later/ran').collect()).toEqual(['0', '1000', '2000'])
  })

  test('an unfinished save infers nested types', async () => {
    await mesh.detachedJob('63070f0d8ba8/1').wait()
    expect(await query("select n, day::varchar as day, box from '/later/inferred' order by n")).toEqual(
      upTo(4).map(n => ({ n, day: `2025-01-0${n + 1}`, box: { tags: [n] } })),
    )
  })

  test('unfinished jobs read deletion vectors, mapped columns, widened types and timestamps', async () => {
    expect(await mesh.detachedJob('3b1343e5b8d7/1').result({ keep: true })).toEqual([
      { id: 3, town: 'Bergen', at: '1970-01-01 12:00:00+09' },
    ])
    const rows = await mesh.detachedJob<unknown[]>('d75418a4a440/1').result({ keep: true })
    expect(rows).toHaveLength(23 + 3 + 2)
    expect(rows).toEqual(
      expect.arrayContaining([
        { id: 20, shop: 's2', amount: -1 },
        expect.objectContaining({ id: 1, price: 5, place: { town: 'Oslo', zip: 150 } }),
        expect.objectContaining({ id: 1, n: 7n, d: 1.25 }),
      ]),
    )
  })

  test('scoped tokens keep their scope and their expiry', async () => {
    const tokens: Record<string, string> = JSON.parse(
      readFileSync(new URL('mesh-0.4/tokens.json', FIXTURES), 'utf8'),
    )
    const url = await waitFor('HTTP', async () => (await mesh.report()).peers[0]?.vitals?.http)
    const statusOf = async (path: string, token: string): Promise<number> => {
      const answer = await fetch(url + path, { headers: { authorization: `Bearer ${tokens[token]}` } })
      await answer.arrayBuffer()
      return answer.status
    }
    const file = 'webhdfs/v1/after/small/1.txt?op=OPEN'
    expect([
      await statusOf('metrics', 'metrics'),
      await statusOf(file, 'metrics'),
      await statusOf(file, 'read'),
      await statusOf(file, 'expired'),
    ]).toEqual([200, 403, 200, 401])
  })
})

describe('a mesh of 0.3.0', () => {
  const byKey = pairs => pairs.toSorted(([a], [b]) => a - b)
  const TOWNS = ['Faro', 'Brno', 'Ys/Bay é', null]
  const ROWS = upTo(30).map(n => ({ n, town: TOWNS[n % 3] }))
  const TOTALS = TOWNS.map((town, at) => ({ town, total: 1_300 + 26 * at }))
  const LINES = upTo(3_000).map(n => `line é ${n}`)
  let mesh: Mesh
  const query = (text: string) => mesh.sql(text, { integers: 'number' }).collect()
  const read = async (path: string) => Buffer.concat(await Array.fromAsync(mesh.fs.get(path)))

  beforeAll(async () => {
    await open('mesh-0.3')
    mesh = await connect({ from: stored.cwd })
  })
  afterAll(async () => {
    await mesh?.close()
    await stored[Symbol.asyncDispose]()
  })

  test('files keep their content, in every replica', async () => {
    await expectChecksums('mesh-0.3', 9)
    await run('fs', 'verify', '/')
  })

  test('an unfinished job finds its bundle, modules, classes, broadcast and variables, and keeps its saved parts', async () => {
    await mesh.detachedJob('6857c1d65ad0/1').wait()
    const saved = await query("from '/later/modules' order by n")
    expect(saved).toMatchObject(
      upTo(40).map(n => ({
        n,
        odd: n % 2,
        text: `pike ${1_000 * n} number function ${4 * n + 80} perch 19 9 kg false number`,
      })),
    )
    expect(saved.filter(({ early }) => early)).toHaveLength(29)
  })

  test('an unfinished query completes with the right rows', async () => {
    await mesh.detachedJob('ffc987e6ab3c/1').wait()
    expect(await mesh.jsonLines('/later/query').collect()).toEqual([
      { town: 'Ys/Bay é', n: 7, total: 98 },
      { town: null, n: 7, total: 105 },
      { town: 'Faro', n: 8, total: 112 },
      { town: 'Brno', n: 8, total: 120 },
    ])
  })

  describe.each([
    ['before', 'b2cdd94a3583/1', 'f410951bcedc/1', 'd19fdb3089cc/1'],
    ['after', 'bdaa1b6fb48d/1', '9cfc01196d59/1', '7c484814729e/1'],
  ])('state written %s the Raft snapshot', (when, sumsJob, queryJob, failedJob) => {
    test('packed, appended, concatenated, truncated and renamed files are readable', async () => {
      const files = `/${when}/files`
      const small = upTo(60).flatMap(n => (n % 12 === 0 ? [] : `${when} ${n}`))
      expect((await mesh.textFile(`/${when}/small`).collect()).sort()).toEqual(small.sort())
      expect(await mesh.textFile([`${files}/appended`, `${files}/joined`]).collect()).toEqual([
        ...LINES,
        ...LINES,
      ])
      await mesh.fs.undelete(`${files}/cut`, { to: `${files}/uncut` })
      const whole = await read(`${files}/uncut`)
      expect(String(whole)).toBe(`${LINES.join('\n')}\n`)
      expect(whole.subarray(0, 30_006).equals(await read(`${files}/.snapshot/early/appended`))).toBe(true)
      await mesh.fs.append(`${files}/renamed`, 'more\n')
      expect(String(await read(`${files}/renamed`))).toBe('new\nmore\n')
    })

    test('saved datasets are readable, and a dropped table can be restored', async () => {
      for (const format of ['parquet', 'csv', 'jsonl'])
        expect(await query(`select n, town from '/${when}/${format}' order by n`), format).toEqual(ROWS)
      expect(String(await read(`/${when}/named/a/b.bin`))).toBe('A\0B')
      const [[array, bare]] = await mesh.objectFile(`/${when}/objects`).collect()
      expect([[...array], array.extra, bare.a, Object.getPrototypeOf(bare)]).toEqual([[1], 2, 1, null])
      await mesh.fs.undelete(`/tables/${when}_dropped`)
      expect(await query(`from ${when}_dropped order by n`)).toEqual([{ n: 1 }, { n: 2 }])
    })

    test('unfetched results and their events are preserved', async () => {
      expect(Object.fromEntries(await mesh.detachedJob(sumsJob).result({ keep: true }))).toEqual({
        0: 1_683,
        1: 1_617,
        2: 1_650,
      })
      expect(await mesh.detachedJob(queryJob).result({ keep: true })).toEqual(TOTALS)
      const { events } = await mesh.jobHistory(sumsJob)
      expect([events[0]?.type, events.at(-1)?.type]).toEqual(['job-started', 'job-ended'])
    })

    test('a failed save resumes, so its recomputed shuffle has the logged checksum', async () => {
      const job = mesh.detachedJob(failedJob)
      expect(await job.status()).toMatchObject({ status: 'failed' })
      await job.resume()
      await job.wait()
      const saved = byKey(await mesh.jsonLines(`/${when}/resumed`).collect())
      expect(saved.map(row => row.slice(0, 2))).toEqual(upTo(40).map(n => [n, 2_000 * n + 40_000]))
      expect(saved.filter(([, , isEarly]) => isEarly)).toHaveLength(30)
    })
  })

  test('tables and views keep their rows, versions and constraints', async () => {
    expect(await query('select * replace (price::double as price) from sales order by id')).toEqual(
      upTo(104).map(id => ({
        id,
        town: TOWNS[id % 4],
        price: id / 4,
        day: new Date(Date.UTC(2020, 0, 1 + id)),
        tags: [id, null],
      })),
    )
    expect(await mesh.table('sales', { version: 7 }).count()).toBe(7)
    expect(await query('from "Best é"')).toEqual([TOTALS[3]])
    expect(await query("select n, town from '/lake/use' order by n")).toEqual([
      ...ROWS.filter(({ town }) => town !== 'Faro'),
      { n: 99, town: 'Faro' },
    ])
    const insert = id => mesh.execute(`insert into sales (id, town) values (${id}, 'Faro')`)
    await expect(insert(null)).rejects.toMatchObject({ code: 'SQL_FAILED' })
    expect(await insert(104)).toMatchObject({ version: 105 })
  })

  test('used invitations are still rejected', async ({ skip }) => {
    const { peers } = await findMesh({ from: stored.cwd })
    skip(
      !peers.some(address => address.includes('/tcp/36297/')),
      'another socket has the port that they name',
    )
    await using empty = await tempFolder('invited')
    for (const code of readFileSync(new URL('mesh-0.3/invitations.txt', FIXTURES), 'utf8').trim().split('\n'))
      expect(await stored.run('join', code, '--client', '--dir', empty.path)).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/\bused\b/),
      })
  })

  test('commands keep the output fields and exit codes of earlier releases', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [OUTPUTS], {
      cwd: stored.cwd,
      env: commandEnvironment(),
    })
    expect(complaint('outputs', stdout.trim().split('\n'))).toBe('')
  })
})

describe('a mesh of 0.2.0', () => {
  const TOKENS = { present: 'ee6f1980076a60141fb17c49c41d43a6', former: '08d26494d5776f5afc6aa05a763fd9eb' }
  const TOWNS = ['Faro', 'Brno', 'Ys, Bay']
  const SUMS = TOWNS.toSorted().map(town => ({ town, litres: 4_950 }))

  beforeAll(() => open('mesh-0.2'))
  afterAll(() => stored[Symbol.asyncDispose]())

  test('files keep their content, also in snapshots', async () => {
    await expectChecksums('mesh-0.2', 6)
  })

  test('attributes set through WebHDFS are preserved, and a file it removed can be restored', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const { fs } = mesh
    expect(await fs.stat('/web/use.csv')).toMatchObject({
      owner: 'ann',
      mode: 0o640,
      modifiedMs: 1.6e12,
      format: 'csv',
    })
    expect(await fs.stat('/web/long é.txt')).toMatchObject({ replication: 2, partitions: 3 })
    expect(await fs.quota('/web')).toMatchObject({ names: { limit: 50 } })
    await run('fs', 'undelete', '/web/removed.csv')
    const { sizeBytes } = await fs.stat('/web/removed.csv')
    expect((await run('fs', 'cat', '/web/removed.csv')).stdoutBytes).toHaveLength(sizeBytes)
    // Puts the file back in the trash, for a retry of this test.
    await fs.rm('/web/removed.csv')
  })

  test('datasets saved by SQL and by jobs keep their rows', async () => {
    await using mesh = await connect({ from: stored.cwd })
    expect(await mesh.sql("from '/sql/parquet' order by id").collect()).toEqual(
      Array.from({ length: 300 }, (_, n) => ({
        id: BigInt(n),
        town: TOWNS[n % 3],
        price: ((n * 7) % 100) / 4,
        day: new Date(Date.UTC(2020, 0, 1 + n)),
        pair: [BigInt(n), null],
        box: { n: BigInt(n) },
        rest: n % 5 === 0 ? null : BigInt(n % 5),
      })),
    )
    expect(await mesh.parquet('/sql/parquet').count()).toBe(300)
    expect(await mesh.sql("from '/sql/csv'", { integers: 'number' }).collect()).toEqual(SUMS)
    expect(await mesh.jsonLines('/sql/jsonl').collect()).toEqual(SUMS)
    expect(await mesh.objectFile('/saved/objects').collect()).toEqual(
      Array.from({ length: 50 }, (_, n) => [
        n,
        { big: BigInt(n) ** 15n, when: new Date(n), set: new Set([`s${n}`]) },
      ]),
    )
  })

  test('unfetched results of detached jobs and their events are preserved', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const sums = mesh.detachedJob<[number, number][]>('b7b87e977e15/1')
    await waitFor('its expiry to be postponed', async () => {
      const { keptUntilMs = 0 } = await sums.status()
      return keptUntilMs > Date.now()
    })
    expect((await sums.result({ keep: true })).toSorted(([a], [b]) => a - b)).toEqual([
      [0, 1_683],
      [1, 1_617],
      [2, 1_650],
    ])
    expect(await mesh.detachedJob('c75660275a33/1').result({ keep: true })).toEqual(SUMS)
    const { events } = await mesh.jobHistory(sums.jobId)
    expect([events.length, events[0]?.type, events.at(-1)?.type]).toEqual([24, 'job-started', 'job-ended'])
  })

  test('unfinished detached jobs complete with the right rows', async () => {
    await using mesh = await connect({ from: stored.cwd })
    // Three of its four parts were saved already, so keys must go to the partitions that they went to then.
    await mesh.detachedJob('ef63c8f745af/1').wait()
    const joined = await mesh.jsonLines<[number, unknown]>('/later/join').collect()
    expect(joined.toSorted(([a], [b]) => a - b)).toEqual(
      Array.from({ length: 40 }, (_, n) => [n, [n * n, n * n]]),
    )
    await mesh.detachedJob('bf2525be41c1/1').wait()
    expect(await mesh.jsonLines('/later/query').collect()).toEqual(SUMS)
  })

  test('WebHDFS accepts only the token of the current key, and the key can be rotated again', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const url = await waitFor('HTTP', async () => (await mesh.report()).peers[0]?.vitals?.http)
    const statusWith = async (token: string): Promise<number> => {
      const answer = await new WebHdfsClient(url, token).ask('GET', '/web/use.csv', 'OPEN')
      await answer.arrayBuffer()
      return answer.status
    }
    expect([await statusWith(TOKENS.present), await statusWith(TOKENS.former)]).toEqual([200, 401])
    await run('key', 'rotate')
    const { token } = await stored.json<{ token: string }>('token')
    expect([await statusWith(token), await statusWith(TOKENS.present)]).toEqual([200, 401])
  })
})

describe('a mesh of 0.1.0', () => {
  /** Where its peers listened, and will look for each other first. */
  const OLD_PORTS = [33_851, 37_155, 45_437]
  const DETACHED_JOB = '47473b823c11/1'
  const ROWS = Array.from({ length: 200 }, (_, n) => ({
    n,
    square: n * n,
    text: `row ${n} é 漢 "q"`,
    odd: n % 2 === 1,
  }))
  const strangers: Server[] = []

  /** Holds an old port and never answers, so that the peers dial this test and not an unrelated program. */
  async function takePort(port: number): Promise<void> {
    await waitFor(`port ${port} of this machine, which another program has`, async () => {
      const server = createServer().listen(port, '127.0.0.1')
      await once(server, 'listening')
      return strangers.push(server)
    })
  }

  beforeAll(async () => {
    await Promise.all(OLD_PORTS.map(takePort))
    await open('mesh-0.1')
  })

  afterAll(async () => {
    for (const server of strangers) server.close()
    await stored[Symbol.asyncDispose]()
  })

  test('files keep their content, also in snapshots', async () => {
    await expectChecksums('mesh-0.1', 4)
  })

  test('saved datasets of every format keep their rows', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const objects = await mesh.objectFile<{ n: number }>('/saved/objects').collect()
    expect(objects.toSorted((a, b) => a.n - b.n)).toEqual(
      ROWS.map(row => ({
        ...row,
        text: `${row.text}, \t`,
        when: new Date(1.6e12 + row.n * 86_400_000),
        big: BigInt(row.n) ** 20n,
        none: row.n % 3 === 0 ? null : row.n / 3,
      })),
    )
    expect(await mesh.objectFile('/saved/odd-objects').collect()).toEqual([
      new Map([['a', new Set([1, 2])]]),
      new Float64Array([1.5, -0]),
      [undefined, Number.NaN, -0],
      'x'.repeat(3_000),
    ])
    const byNumber = mesh.parquet('/saved/parquet').sortBy(row => row['n'])
    expect(await byNumber.collect()).toEqual(ROWS)
    expect(await mesh.jsonLines('/saved/jsonl').collect()).toEqual(ROWS)
    for (const path of ['/saved/text', '/saved/text-gz'])
      expect(await mesh.textFile(path).collect()).toEqual(
        Array.from({ length: 1_000 }, (_, n) => `line ${n}`),
      )
  })

  test('the unfetched result of a detached job and job events are preserved', async () => {
    const { stdout } = await run('job', 'result', DETACHED_JOB, '--keep', '--json')
    const result = Array.from({ length: 10 }, (_, n) => ({ n, when: new Date(n * 1_000).toISOString() }))
    expect(JSON.parse(stdout)).toEqual({ result })
    await using mesh = await connect({ from: stored.cwd })
    expect(await mesh.jobs()).toContainEqual(
      expect.objectContaining({ jobId: DETACHED_JOB, name: 'collect', status: 'done' }),
    )
    const { events } = await mesh.jobHistory('a60b6efb20d7/1')
    expect(viewJob('a60b6efb20d7/1', events)).toMatchObject({
      name: 'saveAsObjectFile',
      status: 'done',
      stages: [{ tasks: 4 }],
    })
  })

  test('the trash, a quota, a snapshot and replication factors are preserved', async () => {
    await run('fs', 'undelete', '/saved/csv/part-00000.csv')
    await using mesh = await connect({ from: stored.cwd })
    const cells = ROWS.map(({ n, square, text, odd }) => [String(n), String(square), text, String(odd)])
    expect(await mesh.csv('/saved/csv').collect()).toEqual(cells)
    // Puts the file back in the trash, for a retry of this test.
    await mesh.fs.rm('/saved/csv/part-00000.csv')
    expect(await mesh.fs.quota('/books')).toMatchObject({
      names: { limit: 50 },
      bytes: { limit: 10 * 2 ** 30 },
    })
    expect(await mesh.fs.snapshots('/books')).toMatchObject([{ name: 'first' }])
    expect(await mesh.fs.ls('/books')).toMatchObject([
      { name: 'n.txt', replication: 3, partitions: 7, mode: 0o640 },
      { name: 'odd name é.txt', replication: 2, partitions: 1 },
    ])
  })
})

test('a killed peer of 0.1.0 recovers from its snapshot and log, and finishes a detached job', async () => {
  await using alone = await tempFolder('compatibility-alone')
  await unpack('peer-0.1/peer.tar.zst', alone.path)
  // The last part of the job waits for this variable, which worker threads inherit.
  process.env['RELEASED'] = 'yes'
  await using peer = await createPeer({ dataDirectory: alone.path, workers: 1 })
  await peer.ready()
  const { fs } = peer.mesh
  const namesIn = async (path: string): Promise<string[]> => (await fs.ls(path)).map(({ name }) => name)
  const result = await peer.mesh.detachedJob<[string, number][]>('8d830130f7de/1').result()
  expect(result.toSorted(([a], [b]) => a.localeCompare(b))).toEqual([
    ['0', 6],
    ['1', 3],
    ['4', 3],
    ['5', 3],
    ['6', 3],
    ['7', 3],
  ])
  expect(await namesIn('/kept')).toEqual(['0.txt', '4.txt', '5.txt', '6.txt', '7.txt', 'one.txt'])
  expect(await namesIn('/kept/.snapshot/before')).toContain('3.txt')
  expect(await peer.mesh.textFile('/kept/0.txt').collect()).toEqual(['0 file', '0 more'])
  expect(await peer.mesh.textFile('/kept/.snapshot/before/0.txt').collect()).toEqual(['0 file'])
  expect(await fs.quota('/kept')).toMatchObject({ names: { limit: 100 } })
  expect((await peer.mesh.textFile('/later/*.txt').collect()).map(Number).toSorted((a, b) => a - b)).toEqual(
    Array.from({ length: 30 }, (_, n) => n),
  )
})
