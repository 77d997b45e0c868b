import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { Transaction } from '../../../../src/sql/delta/write/transaction.ts'
import { openBatches } from '../../../../src/sql/delta/write/write-txn.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { batchLoop } from '../../../../src/sql/streams/batch-loop.ts'
import { CHECKPOINTS } from '../../../../src/sql/streams/checkpoint-record.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { HeldCheckpoint } from '../../../../src/sql/streams/held-checkpoint.ts'
import { backUp } from '../../../support/sql/back-up.ts'

const warnings: string[] = []
const warn = (warning: string) => warnings.push(warning)
const mesh = createLocal({ onWarning: warn })
const { files } = mesh
const { store } = files
const origin = { kind: 'files', name: '/in' } as const
/** Earlier test files in this process may have abandoned a loop. */
const foreignBatches = openBatches.size
const CHECKPOINT = `${CHECKPOINTS}/load`

afterAll(() => mesh[Symbol.asyncDispose]())
afterEach(() => {
  vi.restoreAllMocks()
  files.clear()
  expect(warnings.splice(0)).toEqual([])
  expect(openBatches.size).toBe(foreignBatches)
})

/** Runs the body for the batches below `end` that are not done. */
async function runUntil(end: number, body: (txn) => unknown): Promise<void> {
  async function* steps(progress) {
    while (progress.head.batch < end) yield { isBatch: true, size: 1, remaining: 0 }
  }
  const source = {
    origin,
    scan: async progress => steps(progress),
    open: async () => ({ content: {}, [Symbol.dispose]() {} }),
    changed: async () => {},
  }
  const { files, connection } = environmentOf(mesh)
  for await (const { txn } of batchLoop({ files, connection, warn }, source, { checkpoint: 'load' }))
    await body(txn)
}

/** Leaves the last batch below `end` unfinished, after its body has run. */
async function crashAt(end: number, body: (txn) => unknown): Promise<void> {
  const crashing = runUntil(end, async txn => {
    await body(txn)
    if (txn.txnVersion === end - 1) throw new Error('crashed')
  })
  await expect(crashing).rejects.toThrow('crashed')
}

const save = (txn, table = 't') =>
  mesh.sql(`select ${txn.txnVersion} as n`).saveAsTable(table, { mode: 'append', ...txn })
const rowsOf = async (table = 't') => (await mesh.sql(`from ${table} order by n`).collect()).map(({ n }) => n)
const knownTables = async () => (await loadCheckpoint(files, 'load', {}))!.head.tables
const invalid = (message: RegExp) => ({ code: 'CHECKPOINT_INVALID', message: expect.stringMatching(message) })

describe('the writes of a batch', () => {
  it('reach each table once, wherever the body was interrupted', async () => {
    const add = txn =>
      mesh.execute('create table if not exists u as select 0 as n; update u set n = n + 1', txn)
    await crashAt(1, save)
    await crashAt(2, txn => Promise.all([save(txn), add(txn)]))
    await runUntil(3, txn => Promise.all([save(txn), add(txn)]))
    expect([await rowsOf('t'), await rowsOf('u')]).toEqual([[0, 1, 2], [3]])
  })

  it('may repeat a script that failed, whose committed statements are skipped', async () => {
    const script = 'create or replace table t as select 1 as n; insert into u values (2)'
    await runUntil(1, async txn => {
      await expect(mesh.execute(script, txn)).rejects.toThrow('no table u')
      await mesh.execute('create table u (n int)')
      const skipped: unknown[] = []
      await mesh.execute(script, { ...txn, onResult: result => skipped.push(result.skipped) })
      expect(skipped).toEqual([true, undefined])
    })
  })

  it('may repeat a save whose outcome is unknown', async () => {
    const rename = store.rename.bind(store)
    await runUntil(1, async txn => {
      vi.spyOn(store, 'rename').mockImplementation(async (from, to, options) => {
        await rename(from, to, options)
        if (to !== '/tables/t') return
        for (const method of ['read', 'remove'] as const)
          vi.spyOn(store, method).mockRejectedValue(new Error('cut off'))
        throw new ShoalError('NOT_FOUND', { path: from }, 'the reply was lost')
      })
      await expect(save(txn)).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' })
      vi.restoreAllMocks()
      expect(await save(txn)).toMatchObject({ skipped: true })
    })
    expect(await rowsOf()).toEqual([0])
  })

  it.each([
    ['an RDD', txn => mesh.parallelize([{ n: 1 }]).saveAsTable('t', txn)],
    [
      'a query',
      txn => mesh.sql('select 1 n').saveAsTable('t', { mode: 'overwrite', replaceWhere: 'n = 1', ...txn }),
    ],
    ['a statement', txn => mesh.execute('create table t as select 1 n', txn)],
  ])('leave it unfinished if the write of %s is not awaited', async (_, write) => {
    let writing = Promise.resolve()
    await expect(runUntil(1, txn => void (writing = write(txn).catch(() => {})))).rejects.toThrow(
      'await each',
    )
    await writing
    await runUntil(1, write)
    expect(await rowsOf()).toEqual([1])
  })

  it(`refuse another txnVersion, and mode: 'ignore'`, () =>
    runUntil(1, async txn => {
      await expect(save({ ...txn, txnVersion: 1 })).rejects.toThrow('pass its own txn')
      const ignoring = mesh.sql('select 1').saveAsTable('t', { mode: 'ignore', ...txn })
      await expect(ignoring).rejects.toThrow('would drop every batch')
    }))

  it('tell a holder that was cut off so, instead of blaming the checkpoint', async () => {
    const run = runUntil(1, async txn => {
      const batch = openBatches.get(txn.txnAppId)!
      await store.remove((await loadCheckpoint(files, 'load', {}))!.head.lease)
      await runUntil(2, save)
      // The successor would run in another process.
      openBatches.set(txn.txnAppId, batch)
      await save(txn)
    })
    await expect(run).rejects.toMatchObject({ code: 'CHECKPOINT_HELD' })
  })

  it('make the checkpoint forget only the tables that were written longest ago', async () => {
    const old = Array.from({ length: 100 }, (_, at) => ({ path: `/tables/old${at}` }))
    await runUntil(1, save)
    {
      await using held = new HeldCheckpoint(files, 'load', origin)
      await held.acquire({})
      await held.write(state => state.next({ tables: [...old, ...state.head.tables] }))
    }
    await crashAt(2, txn => save(txn, 'old99'))
    await runUntil(2, async txn => [await save(txn, 'u'), await save(txn, 'old99')])
    const known = await knownTables()
    expect(known).toHaveLength(100)
    expect(known.filter(({ batch }) => batch !== undefined).map(({ path }) => path)).toEqual(
      ['old99', 'u', 't'].map(name => `/tables/${name}`),
    )
  })
})

describe('a loop fails on every run', () => {
  it.each([
    ['has written', save],
    ['has not written yet', () => {}],
  ])('with an older checkpoint that %s the table', async (_, first) => {
    await runUntil(1, first)
    const restore = await backUp(files, CHECKPOINT)
    await runUntil(2, save)
    await restore()
    for (let run = 0; run < 2; run++)
      await expect(runUntil(2, save)).rejects.toMatchObject(
        invalid(/t has a batch 1 .*empty all tables.*streams remove load/),
      )
  })

  it('with an older table', async () => {
    await runUntil(1, save)
    const restore = await backUp(files, '/tables/t')
    await runUntil(2, save)
    await restore()
    for (let run = 0; run < 2; run++)
      await expect(runUntil(2, save)).rejects.toMatchObject(invalid(/t lacks batch 1 .*one backup/))
  })

  it('once a table with its next batch has been restored while it ran', async () => {
    await runUntil(1, save)
    const restoreBoth = await backUp(files, '/tables')
    await runUntil(2, save)
    const restoreTable = await backUp(files, '/tables/t')
    await restoreBoth()
    for (let run = 0; run < 2; run++)
      await expect(runUntil(2, txn => restoreTable().then(() => save(txn)))).rejects.toMatchObject(
        invalid(/has a batch 1/),
      )
  })
})

describe('between two runs', () => {
  it.each([
    ['drop table t', 't', [2]],
    ['drop table t; create table t (n int)', 't', [2]],
    ['truncate t', 't', [2]],
    ['create or replace table t (n int)', 't', [2]],
    ['restore t to version as of 0', 't', [0, 2]],
    ['alter table t rename to u', 'u', [0, 1, 2]],
  ])('%s causes one warning, and the loop goes on', async (statement, table, rows) => {
    await runUntil(2, save)
    await mesh.execute(statement)
    for (const end of [2, 2, 3, 3]) await runUntil(end, txn => save(txn, table))
    expect(warnings.splice(0)).toEqual([expect.stringMatching(/^\/tables\/t .* lacks earlier batches/)])
    expect(await rowsOf(table)).toEqual(rows)
  })

  it('a table that is renamed during a batch has to get its name back', async () => {
    await crashAt(1, save)
    await mesh.execute('alter table t rename to u')
    await expect(runUntil(1, txn => save(txn, 'u'))).rejects.toMatchObject(invalid(/rename it back/))
    await mesh.execute('alter table u rename to t')
    await runUntil(2, save)
    expect(await rowsOf()).toEqual([0, 1])
  })
})

describe('a write without a txn', () => {
  it('warns once for each loop and table', async () => {
    await mesh.execute('create table u (n int)')
    await runUntil(2, async () => {
      await mesh.sql('select 1 n').saveAsTable('t', { mode: 'append' })
      await mesh.execute('insert into u values (1)')
    })
    await runUntil(3, () => mesh.execute('update u set n = n + 1'))
    const warned = warnings.splice(0).map(text => /^(\S+) was written without a txn/.exec(text)?.[1])
    expect(warned).toEqual(['/tables/t', '/tables/u', '/tables/u'])
  })

  it('is silent if it can be repeated, began before the batch, or has another connection', async () => {
    await using other = createLocal({ onWarning: warn })
    const earlier = mesh.sql('select 1 n').saveAsTable('u', { mode: 'append' })
    await runUntil(2, async txn => {
      await earlier
      await mesh.execute('create table if not exists t as select 9 n')
      await save(txn)
      await save({ ...txn, txnAppId: 'mine' })
      await mesh.execute('optimize t; vacuum t')
      await other.sql('select 1 n').saveAsTable('t', { mode: 'append' })
    })
    expect(warnings).toEqual([])
  })
})

describe('under a running loop', () => {
  const LOSS = expect.stringMatching(/^\/tables\/t .* lacks earlier batches/)

  it.each([
    ['drop table t', [2, 3]],
    ['truncate t', [2, 3]],
    ['create or replace table t as select 9 n', [2, 3, 9]],
    ['restore t version as of 0', [0, 2, 3]],
    ['alter table t rename to u', [2, 3]],
  ])('%s causes one warning', async (statement, rows) => {
    await runUntil(4, async txn => {
      if (txn.txnVersion === 2) await mesh.execute(statement)
      await save(txn)
    })
    expect(warnings.splice(0).filter(text => !text.includes('without a txn'))).toEqual([LOSS])
    expect(await rowsOf()).toEqual(rows)
  })

  it('a RESTORE is noticed if it commits during an append', async () => {
    const commit = Reflect.get(Transaction.prototype, 'commit')
    await runUntil(2, save)
    vi.spyOn(Transaction.prototype, 'commit').mockImplementationOnce(async function (
      this: Transaction,
      change,
    ) {
      await mesh.execute('restore t version as of 0')
      return await commit.call(this, change)
    })
    await runUntil(3, save)
    expect(warnings.splice(0)).toEqual([LOSS])
    expect(await rowsOf()).toEqual([0, 2])
  })

  it('whoever takes batches from a table is warned too', async () => {
    await runUntil(2, save)
    await using held = new HeldCheckpoint(files, 'load', origin)
    await held.acquire({})
    await mesh.execute('insert into t values (9); restore t version as of 1')
    expect(warnings).toEqual([])
    await mesh.execute('restore t version as of 0; drop table t')
    expect(warnings.splice(0)).toEqual([LOSS, LOSS])
  })

  it('the check reads only the commits since the last batch', async () => {
    const read = vi.spyOn(store, 'read')
    const counts: number[] = []
    await runUntil(5, async txn => {
      read.mockClear()
      await save(txn)
      counts.push(read.mock.calls.filter(([path]) => path.startsWith('/tables/t/_delta_log/')).length)
      await mesh.execute('optimize t')
    })
    expect(counts.slice(2)).toEqual([2, 2, 2])
  })
})
