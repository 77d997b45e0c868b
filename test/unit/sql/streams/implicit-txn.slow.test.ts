import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'

type Mesh = ReturnType<typeof createLocal>
type Body = (mesh: Mesh, paths: string[]) => Promise<unknown>

const APPEND = { mode: 'append' } as const

async function start(more: Record<string, string> = {}) {
  const warnings: string[] = []
  const files = { '/in/a[1].jsonl': '{"n":1}\n', ...more }
  const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  await mesh.execute('create table t (n bigint)')
  return {
    mesh,
    warnings,
    /** Runs the loop, and leaves its batch unfinished if `isInterrupted`. */
    async load(body: Body, isInterrupted = false) {
      for await (const { paths } of mesh.newFiles('/in', { checkpoint: 'load' })) {
        await body(mesh, paths)
        if (isInterrupted) break
      }
    },
    rows: async () => (await mesh.sql('select n::int as n from t order by n').collect()).map(({ n }) => n),
    [Symbol.asyncDispose]: () => mesh[Symbol.asyncDispose](),
  }
}

const append: Body = (mesh, paths) => mesh.jsonLines(paths).saveAsTable('t', APPEND)
const insert: Body = (mesh, paths) =>
  mesh.execute('insert into t from batch', { tables: { batch: mesh.read.json(paths) } })

describe('a write without a txn that reads the batch is done once', () => {
  test.each<[string, Body]>([
    ['an RDD', append],
    ['a DataFrame', (mesh, paths) => mesh.read.json(paths).saveAsTable('t', APPEND)],
    ['an INSERT', insert],
    [
      'a path in SQL',
      (mesh, [path]) => mesh.execute('insert into t from read_json($1)', { values: [path!] }),
    ],
    [
      'a MERGE that adds to a total',
      (mesh, paths) =>
        mesh.execute(
          `merge into t using batch on true when matched then update set n = t.n + batch.n
           when not matched then insert values (batch.n)`,
          { tables: { batch: mesh.jsonLines(paths) } },
        ),
    ],
    [
      'a cached RDD that an earlier action has computed',
      async (mesh, paths) => {
        const rows = mesh.jsonLines(paths).cache()
        await rows.count()
        await rows.saveAsTable('t', APPEND)
      },
    ],
    [
      'a DataFrame that an earlier action has read',
      async (mesh, paths) => {
        const rows = mesh.read.json(paths)
        await rows.collect()
        await rows.saveAsTable('t', APPEND)
      },
    ],
  ])('%s', async (_name, body) => {
    await using loop = await start()
    await loop.load(body, true)
    await loop.load(body)
    expect([await loop.rows(), loop.warnings]).toEqual([[1], []])
  })

  test('the rows of tableChanges', async () => {
    await using loop = await start()
    const { mesh } = loop
    await mesh.execute('create table source as select 1::bigint as n')
    const skipped: boolean[] = []
    for (const isInterrupted of [true, false])
      for await (const { rows } of mesh.tableChanges('source', { checkpoint: 'copy' })) {
        await rows.count()
        skipped.push((await rows.select('n').saveAsTable('t', APPEND)).skipped)
        if (isInterrupted) break
      }
    expect([await loop.rows(), skipped, loop.warnings]).toEqual([[1], [false, true], []])
  })
})

test('a write that does not read the batch is never skipped', async () => {
  await using loop = await start()
  const body: Body = mesh => mesh.execute('insert into t values (7)')
  await loop.load(body, true)
  await loop.load(body)
  expect(await loop.rows()).toEqual([7, 7])
  expect(loop.warnings[0]).toContain('without a txn')
})

test.each(['truncate t', 'delete from t where n = 1', 'create or replace table t (n bigint)'])(
  'a body that begins with %s inserts its batch again',
  async first => {
    await using loop = await start()
    const body: Body = async (mesh, paths) => {
      await mesh.execute(first)
      await insert(mesh, paths)
    }
    await loop.load(body, true)
    await loop.load(body)
    expect(await loop.rows()).toEqual([1])
  },
)

test('a replay stops if rows were deleted after the write, and goes on after the remedy', async () => {
  await using loop = await start()
  await loop.load(append, true)
  await loop.mesh.execute('truncate t')
  const error = await loop.load(append).catch(error => error)
  expect(error).toMatchObject({ code: 'CHECKPOINT_INVALID' })
  const [, statement, txnAppId, version] = /`(.*)` with \{ txnAppId: '(.*)', txnVersion: (\d+)/.exec(
    error.message,
  )!
  await loop.mesh.execute(statement!, { txnAppId: txnAppId!, txnVersion: Number(version) })
  await loop.load(append)
  expect(await loop.rows()).toEqual([1])
})

describe('a second write of the batch to one table', () => {
  const twice: Body = async (mesh, paths) => {
    await append(mesh, paths)
    await insert(mesh, paths)
  }
  async function restore(loop: Awaited<ReturnType<typeof start>>): Promise<void> {
    const error = await loop.load(twice).catch(error => error)
    expect(error).toMatchObject({ code: 'CHECKPOINT_INVALID' })
    await loop.mesh.execute(/`(RESTORE .*?)`/.exec(error.message)![1]!)
  }

  test('follows the first in each batch', async () => {
    await using loop = await start()
    await loop.load(twice)
    loop.mesh.files.write('/in/b.jsonl', '{"n":2}\n')
    await loop.load(twice)
    expect([await loop.rows(), loop.warnings]).toEqual([[1, 1, 2, 2], []])
  })

  test('stops a replay until the writes are undone', async () => {
    await using loop = await start()
    await loop.load(twice, true)
    await restore(loop)
    await loop.load(twice)
    expect(await loop.rows()).toEqual([1, 1])
  })

  test('is refused in a replay that has skipped the first', async () => {
    await using loop = await start()
    await loop.load(insert, true)
    await expect(loop.load(twice)).rejects.toThrow('writes /tables/t twice')
    await restore(loop)
    await loop.load(twice)
    expect(await loop.rows()).toEqual([1, 1])
  })
})

test.each([
  'update t set n = 0 where n > 1',
  'insert into t select 7 where false',
  'merge into t using (select 7 as n) s on t.n = s.n when matched then update set n = 0',
])('an append after %s is done once', async first => {
  await using loop = await start()
  const body: Body = async (mesh, paths) => {
    await mesh.execute(first)
    await insert(mesh, paths)
  }
  await loop.load(body, true)
  await loop.load(body)
  expect(await loop.rows()).toEqual([1])
})

test.each([
  ['update t set n = 0', 'update t set n = t.n + batch.n from batch'],
  ['merge into t using (select 1) s on true when matched then delete', 'insert into t from batch'],
])('a body that begins with %s writes its batch again', async (first, second) => {
  await using loop = await start()
  await loop.mesh.execute('insert into t values (5)')
  const body: Body = (mesh, paths) =>
    mesh.execute(`${first}; ${second}`, { tables: { batch: mesh.read.json(paths) } })
  await loop.load(body, true)
  await loop.load(body)
  expect(await loop.rows()).toEqual([1])
})

describe.each([
  ['an RDD', append],
  ['an INSERT', insert],
])('in a batch of several files, %s', (_name, write) => {
  const SECOND = { '/in/b.jsonl': '{"n":2}\n' }

  test('for each file runs with a warning', async () => {
    await using loop = await start(SECOND)
    await loop.load(async (mesh, paths) => {
      for (const path of paths) await write(mesh, [path])
    })
    expect(await loop.rows()).toEqual([1, 2])
    expect(loop.warnings).toEqual([expect.stringContaining('without a txn')])
  })

  test('of all files is done once, even if one is empty', async () => {
    await using loop = await start({ ...SECOND, '/in/c.jsonl': '' })
    await loop.load(write, true)
    await loop.load(write)
    expect([await loop.rows(), loop.warnings]).toEqual([[1, 2], []])
  })
})

test('a query whose filter skips a file still reads the whole batch', async () => {
  await using loop = await start({ '/in/b.jsonl': '{"n":2}\n' })
  const body: Body = (mesh, paths) =>
    mesh.execute(
      `insert into t select n from read_json($1, filename = true) where filename = '/in/b.jsonl'`,
      {
        values: [paths],
      },
    )
  await loop.load(body, true)
  await loop.load(body)
  expect([await loop.rows(), loop.warnings]).toEqual([[2], []])
})
