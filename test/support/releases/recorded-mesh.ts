import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Recorded } from '../../../scripts/fixture/record.ts'
import { connect, type Mesh } from '../../../src/index.ts'
import { startPostgres, testsPostgres } from '../postgres-server.ts'
import { connectTo } from '../postgres/use-listener.ts'
import { fixtureText, StoredMesh, upTo } from './stored-mesh.ts'

/** @returns a function that runs a query over HTTP, as that reader */
async function logIn(stored: StoredMesh, reader: string, password: string) {
  const { url } = await stored.json<{ url: string }>('open', '--print')
  const headers = { authorization: `Basic ${btoa(`${reader}:${password}`)}` }
  return async (sql: string) => {
    const body = JSON.stringify({ sql })
    return await (await fetch(new URL('/api/v1/sql', url), { method: 'POST', headers, body })).json()
  }
}

/**
 * Declares the tests of a mesh that `scripts/fixture/record.ts` has stored.
 * @param version A release since 0.5.0.
 */
export function describeRecordedMesh(version: string): void {
  describe(`a mesh of ${version}`, () => testRecordedMesh(version.replace(/\.0$/, '')))
}

function testRecordedMesh(release: string): void {
  const recorded: Recorded = JSON.parse(fixtureText(`mesh-${release}/recorded.json`))
  const minor = Number(release.split('.')[1])
  let stored: StoredMesh
  let mesh: Mesh
  const query = (text: string) => mesh.sql(text, { integers: 'number' }).collect()
  const valuesOf = async (table: string) => (await query(`from ${table} order by 1`)).flatMap(Object.values)

  beforeAll(async () => {
    stored = new StoredMesh(`mesh-${release}`)
    await stored.open(...(minor >= 8 ? ['--postgres', '127.0.0.1:0'] : []))
    mesh = await connect({ from: stored.cwd })
  })
  afterAll(async () => {
    await mesh?.close()
    await stored[Symbol.asyncDispose]()
  })

  test('every replica matches its checksum', async () => {
    await stored.succeed('fs', 'verify', '/')
  })

  describe.each(['before', 'after'] as const)('state written %s the Raft snapshot', when => {
    const { txns, jobId, runId, password, timedPassword } = recorded[when]

    if (minor >= 9) {
      test('views of a table, a path, a view and files keep their columns and meanings', async () => {
        expect(await query(`from ${when}_of_table`)).toEqual([{ number: 1, kind: 'pike' }])
        expect(await query(`from ${when}_of_path`)).toEqual([{ town: 'Oslo', 'len(tags)': 2 }])
        expect(await query(`from ${when}_of_view where kind = 'Pike'`)).toEqual([{ kind: 'PIKE' }])
        const inTokyo = mesh.sql(`from ${when}_of_files`, { integers: 'number', timeZone: 'Asia/Tokyo' })
        expect(await inTokyo.collect()).toEqual([{ hour: 23 }])
      })

      test('nested columns keep their types, and a column of only nulls takes its first', async () => {
        const row = { id: 1, tags: ['a', 'b'], place: { town: 'Oslo', at: [59.5, 10.5] }, later: null }
        const next = { ...row, id: 2, later: 2.5 }
        await mesh.parallelize([next]).saveAsTable(`${when}_nested`, { mode: 'append' })
        expect(await query(`from ${when}_nested order by id`)).toEqual([row, next])
        expect(await valuesOf(`(select lists['a'][1].n from ${when}_maps)`)).toEqual([1])
      })

      test("a mirror sorts each column by its source's collation", async () => {
        const url = await stored.succeed('postgres', 'url')
        const { client } = await connectTo(url.stdout.trim())
        const { rows } = await client.query(
          `select string_agg(code, '' order by name) as names, string_agg(code, '' order by code) as codes from ${when}_people`,
        )
        expect(rows).toEqual([{ names: 'AdZ', codes: 'AZd' }])
      })

      test('a submitted stream starts again, and loads a new file but not a renamed one', async () => {
        await mesh.fs.put(`/${when}/feed/second.jsonl`, '{"id":2}\n')
        await expect.poll(() => valuesOf(`${when}_feed`), { timeout: 120_000 }).toEqual([1, 2])
      })
    }

    if (minor >= 8) {
      test('a temporary member returns as one, and neither votes nor stores data', async () => {
        const name = when === 'before' ? 't1' : 't2'
        const { members } = await mesh.status()
        expect(members.filter(member => member.name === name)).toMatchObject([
          { state: 'up', temporary: true, role: 'learner', weight: 0 },
        ])
      })

      // Only that fixture has a vector that a program of 0.7.0 wrote beside one of its own.
      test.runIf(minor === 8)(
        'deletion vectors with and without a prefix hide their rows, and REORG purges both',
        async () => {
          const table = `${when}_mixed`
          const vectorsIn = (folder: string) =>
            mesh.fs.glob(`/tables/${table}/${folder}deletion_vector_*.bin`)
          expect(await vectorsIn('')).toHaveLength(1)
          expect(await vectorsIn('*/')).toHaveLength(1)
          const ids = upTo(1_000).filter(id => id !== 10 && id !== 11)
          expect(await valuesOf(`(select id from ${table})`)).toEqual(ids)
          await mesh.execute(`reorg table ${table} apply (purge)`)
          expect(await valuesOf(`(select id from ${table})`)).toEqual(ids)
        },
      )

      test("a mirror keeps its source's enum, padding and primary key", async () => {
        const url = await stored.succeed('postgres', 'url', '--dialect', 'postgres')
        const { client } = await connectTo(url.stdout.trim())
        const { rows } = await client.query(
          `select id, rating from ${when}_films where rating < 'PG-13' and language = 'English' group by id`,
        )
        expect(rows).toEqual([{ id: '1', rating: 'G' }])
      })
    }

    if (minor >= 7) {
      test('a reader keeps its password and its timeout', async () => {
        const name = `${when}_timed`
        expect(await stored.json('reader', 'list')).toContainEqual({
          name,
          tables: [`${when}_marked`],
          timeoutMs: 120_000,
        })
        const ask = await logIn(stored, name, timedPassword)
        expect(await ask(`select amount from ${when}_marked where id = 7`)).toMatchObject({
          rows: [{ amount: 50 }],
        })
      })

      test('deletion vectors hide their rows, and a DELETE adds to them', async () => {
        const table = `${when}_marked`
        const commit = await stored.succeed(
          'fs',
          'cat',
          `/tables/${table}/_delta_log/${'2'.padStart(20, '0')}.json`,
        )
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
            expect(
              await mesh.mirrorPostgres(url, 'tickets', { into, replace: !isIncremental }),
            ).toMatchObject({ isIncremental })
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

    if (minor >= 6) {
      test('a reader logs in, and reads a widened column but no other table', async () => {
        const ask = await logIn(stored, when, password)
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
      expect((await stored.succeed('fs', 'cat', `/${when}/long.txt`)).stdout).toBe(
        `${lines.join('')}appended\n`,
      )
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
}
