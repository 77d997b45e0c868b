import { gunzipSync, gzipSync } from 'node:zlib'
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { commitName } from '../../../../src/sql/delta/log/log-files.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { writeCheckpoint } from '../../../../src/sql/delta/write/checkpoint.ts'
import { Transaction } from '../../../../src/sql/delta/write/transaction.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { CHECKPOINTS, recordName } from '../../../../src/sql/streams/checkpoint-record.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { removeStream } from '../../../../src/sql/streams/list-streams.ts'
import { backUp } from '../../../support/sql/back-up.ts'

/** Each test provokes a message of streams, does what it says, and compares the rows. */

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
const { files } = mesh
const { store } = files
const CHECKPOINT = `${CHECKPOINTS}/load`

afterAll(() => mesh[Symbol.asyncDispose]())
afterEach(() => {
  vi.restoreAllMocks()
  files.clear()
  expect(warnings.splice(0)).toEqual([])
})

type Body = (batch) => unknown

const put = (path: string, content: string | Uint8Array) =>
  store.put(path, Buffer.from(content), { parents: true, overwrite: true })
const arrive = (...numbers: number[]) => Promise.all(numbers.map(n => put(`/in/${n}.jsonl`, `{"n":${n}}\n`)))
const append = ({ paths, txn }, table = 't') =>
  mesh.jsonLines(paths).saveAsTable(table, { mode: 'append', ...txn })
const rowsOf = async (table = 't') =>
  (await mesh.sql(`from ${table} order by n`).collect()).map(({ n }) => Number(n))
const failureOf = (run: Promise<unknown>): Promise<string> =>
  run.then(
    () => 'no error',
    error => error.message,
  )
/** The first statement that a message advises. */
const statementIn = (message: string) => /`(.+?)`/.exec(message)![1]!
const txnsIn = (message: string) =>
  [...message.matchAll(/txnAppId: '(.+?)', txnVersion: (\d+)/g)].map(([, id, version]) => ({
    txnAppId: id!,
    txnVersion: Number(version),
  }))

async function load(body: Body = append, options = {}, pattern = '/in'): Promise<void> {
  for await (const batch of mesh.newFiles(pattern, { checkpoint: 'load', ...options })) await body(batch)
}

async function loadNew(...numbers: number[]): Promise<void> {
  await arrive(...numbers)
  await load()
}

async function interrupt(body: Body = append): Promise<void> {
  const run = load(async batch => {
    await body(batch)
    throw new Error('crashed')
  })
  await expect(run).rejects.toThrow('crashed')
}

async function startOver(message: string | undefined): Promise<void> {
  expect(message).toMatch(/put back the files .*empty all tables.*`shoal streams remove load`/)
  await mesh.execute('truncate t')
  await removeStream(files, 'load', {})
}

describe('a second write', () => {
  async function oneByOne({ paths, txn }): Promise<void> {
    for (const path of paths) await append({ paths: [path], txn })
  }
  const atOnce = ({ paths, txn }) => paths.map(path => append({ paths: [path], txn }))

  it.each<[string, Body]>([
    ['after the first', oneByOne],
    ['whose error is caught', batch => oneByOne(batch).catch(() => {})],
    ['beside the first', batch => Promise.allSettled(atOnce(batch))],
    [
      'in a script with a third',
      async ({ txn }) => {
        await mesh.execute('insert into t values (2)', txn)
        await mesh.execute('insert into t values (3); insert into t values (4)', txn)
      },
    ],
  ])('%s stops every run until RESTORE', async (_, body) => {
    await loadNew(1)
    await arrive(2, 3)
    await expect(load(body)).rejects.toThrow('/tables/t twice')
    await mesh.execute('optimize t')
    await expect(load(() => {})).rejects.toThrow('only part of batch 1')
    const statement = statementIn(await failureOf(load()))
    expect(statement).toBe(`RESTORE '/tables/t' VERSION AS OF 0`)
    await mesh.execute(statement)
    await interrupt(() => {})
    await interrupt()
    await loadNew(4)
    expect(await rowsOf()).toEqual([1, 2, 3, 4])
  })

  it('needs DROP if the first has created the table, and leaves other tables alone', async () => {
    await arrive(1, 2)
    for (let mistakes = 0; mistakes < 2; mistakes++) {
      await expect(load(batch => append(batch, 'u').then(() => oneByOne(batch)))).rejects.toThrow('twice')
      await mesh.execute(statementIn(await failureOf(load())))
    }
    await load(batch => Promise.all([append(batch, 'u'), append(batch)]))
    expect(await rowsOf('t')).toEqual([1, 2])
    expect(await rowsOf('u')).toEqual([1, 2])
  })

  it('is undone without RESTORE if others have written since', async () => {
    await loadNew(1)
    await arrive(2, 3)
    await expect(load(oneByOne)).rejects.toThrow('twice')
    await mesh.execute('insert into t values (9)')
    const message = await failureOf(load())
    expect(message).toContain('RESTORE would lose later writes')
    await mesh.execute(`delete from t where n in (select n from ${statementIn(message)})`, txnsIn(message)[0])
    await interrupt()
    await load()
    expect(await rowsOf()).toEqual([1, 2, 3, 9])
  })

  it('is noticed if the first commits only during the next run', async () => {
    await loadNew(1)
    await arrive(2, 3)
    const commit = Reflect.get(Transaction.prototype, 'commit')
    const reached = Promise.withResolvers<void>()
    const released = Promise.withResolvers<void>()
    let writes: Promise<unknown>[] = []
    vi.spyOn(Transaction.prototype, 'commit')
      .mockImplementationOnce(async function (this: Transaction, change) {
        reached.resolve()
        await released.promise
        return await commit.call(this, change)
      })
      .mockImplementationOnce(async function (this: Transaction, change) {
        released.resolve()
        await Promise.allSettled(writes)
        return await commit.call(this, change)
      })
    await expect(load(batch => Promise.all((writes = atOnce(batch))))).rejects.toThrow('twice')
    await reached.promise
    await expect(load()).rejects.toThrow('the next run says how to undo it')
    await mesh.execute(statementIn(await failureOf(load())))
    await load()
    expect(await rowsOf()).toEqual([1, 2, 3])
  })
})

describe('a mistake in the body', () => {
  it.each<[string, Body]>([
    ['combine them', ({ txn }) => mesh.execute('insert into t values (2); insert into t values (3)', txn)],
    ['pass its own txn', ({ paths, txn }) => append({ paths, txn: { ...txn, txnVersion: 7 } })],
  ])('is corrected by: %s', async (advice, body) => {
    await loadNew(1)
    await arrive(2, 3)
    await expect(load(body)).rejects.toThrow(advice)
    await load()
    expect(await rowsOf()).toEqual([1, 2, 3])
  })

  it('is corrected by: await each write', async () => {
    await arrive(1)
    let writing: unknown
    await expect(load(batch => void (writing = failureOf(append(batch))))).rejects.toThrow('await each write')
    await writing
    await load()
    expect(await rowsOf()).toEqual([1])
  })

  it('is corrected by: ...batch.txn', async () => {
    await arrive(1)
    await load(() => mesh.sql('select 1::double as n').saveAsTable('t', { mode: 'append' }))
    expect(warnings.splice(0)).toEqual([expect.stringContaining('...batch.txn')])
    await arrive(2)
    await interrupt()
    await load()
    expect(await rowsOf()).toEqual([1, 2])
  })
})

describe('a table that has lost batches', () => {
  it('gets them again by starting over, with the archived files', async () => {
    const archiving = { cleanSource: 'archive', archiveDirectory: '/archive' }
    await arrive(1, 2)
    await load(append, { ...archiving, maxFiles: 1 })
    await mesh.execute('restore t version as of 0')
    await arrive(3)
    await load(append, archiving)
    await store.rename('/archive', '/in/again')
    await startOver(warnings.pop())
    await load(append, archiving)
    expect(await rowsOf()).toEqual([1, 2, 3])
  })

  it('gets the unfinished batch again after RESTORE', async () => {
    await loadNew(1)
    await arrive(2)
    await interrupt()
    await mesh.execute('restore t version as of 0')
    await load()
    expect(await rowsOf()).toEqual([1, 2])
  })
})

describe.each(['one backup', 'start over'])('the advice "%s"', advice => {
  const record = `${CHECKPOINT}/${recordName(2)}`
  const foreignRecord = async () =>
    gzipSync(
      gunzipSync((await store.read(record))!)
        .toString()
        .replace('"id":"', '"id":"x'),
    )

  it.each<[string, () => Promise<() => Promise<unknown>>]>([
    ['lacks batch 1', () => backUp(files, '/tables/t')],
    ['has a batch 1', () => backUp(files, CHECKPOINT)],
    ['cannot be read', async () => () => put(record, 'junk')],
    ['is missing', async () => () => store.remove(record)],
    ['do not belong together', async () => async () => put(record, await foreignRecord())],
  ])('works for: %s', async (fault, prepare) => {
    await loadNew(1)
    const restore = await backUp(files, '/tables')
    const damage = await prepare()
    await loadNew(2)
    await damage()
    const message = await failureOf(load())
    expect(message).toContain(fault)
    expect(message).toContain(advice)
    await (advice === 'one backup' ? restore() : startOver(message))
    await load()
    expect(await rowsOf()).toEqual([1, 2])
  })
})

describe('a checkpoint', () => {
  it('that is held is free once its loop stops, and another name serves other tables', async () => {
    await arrive(1)
    await interrupt(async batch => {
      await append(batch)
      await expect(load()).rejects.toThrow('another name if this loop writes other tables')
      await load(other => append(other, 'u'), { checkpoint: 'other' })
    })
    await loadNew(2)
    expect(await rowsOf('t')).toEqual([1, 2])
    expect(await rowsOf('u')).toEqual([1])
  })

  it('that was lost is taken again by the next run', async () => {
    await arrive(1)
    const run = load(async batch => {
      await append(batch)
      await store.remove((await loadCheckpoint(files, 'load', {}))!.head.lease)
    })
    await expect(run).rejects.toThrow('does not hold the checkpoint')
    await loadNew(2)
    expect(await rowsOf()).toEqual([1, 2])
  })

  it.each(['load', 'other'])('of another pattern gives way to a new one named %s', async checkpoint => {
    await arrive(1, 2)
    await load(append, {}, '/in/1*')
    await expect(load()).rejects.toThrow('first delete those rows')
    await mesh.execute('delete from t where n = 1')
    if (checkpoint === 'load') await removeStream(files, 'load', {})
    await load(append, { checkpoint })
    expect(await rowsOf()).toEqual([1, 2])
  })
})

it.each([{ txnVersion: 6 }, { txnAppId: 'other' }])(
  'a skipped write outside a loop succeeds with %o',
  async change => {
    const txn = { txnAppId: 'mine', txnVersion: 5 }
    await mesh.execute('create table t as select 1 n', txn)
    await mesh.execute('truncate t')
    for (const txnVersion of [3, 5]) {
      await mesh.execute('insert into t values (2)', { ...txn, txnVersion })
      expect(warnings.pop()).toContain('a higher txnVersion than 5, or another txnAppId')
    }
    await mesh.execute('insert into t values (2)', { ...txn, ...change })
    expect(await rowsOf()).toEqual([2])
  },
)

describe('an expired txn', () => {
  const commitPath = (version: number) => `/tables/t/_delta_log/${commitName(version)}`
  const snapshot = async () => (await loadSnapshot(files, '/tables/t'))!

  async function createAndLoad(): Promise<void> {
    await mesh.execute('create table t (n double)')
    const configuration = { 'delta.setTransactionRetentionDuration': 'interval 1 second' }
    await put(commitPath(1), JSON.stringify({ metaData: { ...(await snapshot()).metadata, configuration } }))
    await loadNew(1)
    await arrive(2)
  }

  /** Like another Delta writer, it commits, and then writes a checkpoint without the old records. */
  async function expire({ cleansLog }: { cleansLog: boolean }): Promise<void> {
    await mesh.execute('insert into t values (8); insert into t values (9)')
    const table = await snapshot()
    await put('/tables/t/staging/keep', '')
    await writeCheckpoint(files, { ...table, transactions: new Map() }, 'staging', {})
    if (cleansLog)
      for (let version = 0; version < table.version; version++) await store.remove(commitPath(version))
    // The cached snapshot still has the records.
    await store.rename('/tables/t', '/tables/away')
    await snapshot()
    await store.rename('/tables/away', '/tables/t')
    expect((await snapshot()).transactions.size).toBe(0)
  }

  it.each<[string, boolean, () => unknown]>([
    ['no unfinished batch', true, () => {}],
    ['a batch that has not begun to write', true, () => interrupt(() => {})],
    ['a batch whose commit is in the log', false, () => interrupt()],
  ])('needs no remedy with %s', async (_, cleansLog, begin) => {
    await createAndLoad()
    await begin()
    await expire({ cleansLog })
    await load()
    expect(await rowsOf()).toEqual([1, 2, 8, 9])
  })

  it.each([true, false])(
    'leaves it to the user if the log cannot tell (committed: %s)',
    async isCommitted => {
      await createAndLoad()
      if (!isCommitted) vi.spyOn(Transaction.prototype, 'commit').mockRejectedValueOnce(new Error('crashed'))
      await interrupt()
      await expire({ cleansLog: true })
      const message = await failureOf(load())
      expect(message).toContain('may have batch 1')
      await mesh.execute(statementIn(message), txnsIn(message)[isCommitted ? 0 : 1])
      await load()
      expect(await rowsOf()).toEqual([1, 2, 8, 9])
    },
  )
})
