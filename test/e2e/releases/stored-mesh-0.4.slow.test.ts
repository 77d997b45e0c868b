import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/index.ts'
import { fixtureText, StoredMesh, upTo } from '../../support/releases/stored-mesh.ts'
import { waitFor } from '../../support/wait-for.ts'

/** docs/reference/compatibility.md: what 0.4.0 stored stays readable. */

describe('a mesh of 0.4.0', () => {
  /** What `program.mjs` prints after its mode and attempt: from its package, module, variable, file and time zone. */
  const PRINTED = '2000 20 perch 9\n'
  let stored: StoredMesh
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
    stored = new StoredMesh('mesh-0.4')
    await stored.open()
    mesh = await connect({ from: stored.cwd })
  })
  afterAll(async () => {
    await mesh?.close()
    await stored[Symbol.asyncDispose]()
  })

  test('files keep their content, in every replica', async () => {
    await stored.expectChecksums(6)
    await stored.succeed('fs', 'verify', '/')
  })

  test('schedules can be exported, with the names of their variables', async () => {
    const names = ['after-overdue', 'after-paused', 'before-overdue', 'before-paused']
    expect(JSON.parse((await stored.succeed('schedule', 'export', 'schedules', '--json')).stdout)).toEqual(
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
    const tokens: Record<string, string> = JSON.parse(fixtureText('mesh-0.4/tokens.json'))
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
