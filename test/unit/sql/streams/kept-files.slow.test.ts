import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createLocal, type FileBatch, type NewFilesOptions } from '../../../../src/index.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { HeldCheckpoint } from '../../../../src/sql/streams/held-checkpoint.ts'
import { backUp } from '../../../support/sql/back-up.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

type Local = ReturnType<typeof createLocal>
type Body = (mesh: Local, batch: FileBatch) => Promise<unknown>
type Options = Partial<NewFilesOptions>

const ARCHIVE: Options = { cleanSource: 'archive', archiveDirectory: '/old' }
const DELETE: Options = { cleanSource: 'delete' }
const FILES = { '/in/a': '{"id":null}\n', '/in/b': '{"id":2}\n' }
const ALL = Object.keys(FILES)

const nothing = async (): Promise<void> => {}
const append: Body = (mesh, { paths, txn }) =>
  mesh.jsonLines<object>(paths).saveAsTable('t', { mode: 'append', ...txn })
const insert: Body = (mesh, { txn }) => mesh.execute('insert into T values (2)', txn)
const failingSave: Body = mesh => mesh.sql(`select error('no')::int as n`).saveAsParquet('/out')

async function inbox(options: Options, files: Record<string, string> = FILES, pattern = '/in') {
  const warnings: string[] = []
  const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  onTestFinished(() => mesh.close())
  await mesh.execute('create table t (id int not null)')
  const loop = (more?: Options) => mesh.newFiles(pattern, { checkpoint: 'c', ...options, ...more })
  return {
    mesh,
    warnings,
    loop,
    run: async (body: Body, more?: Options) => {
      for await (const batch of loop(more)) await body(mesh, batch).catch(nothing)
    },
    left: () => mesh.files.list('/in').filter(path => !path.endsWith('/')),
    statuses: async () => (await mesh.streamFiles('c')).map(({ status }) => status),
    ids: async () => (await mesh.sql('from t order by id').collect()).map(row => row['id']),
  }
}

describe('a write whose error the body catches', () => {
  test.each([ARCHIVE, DELETE])(
    'sets its files aside until a repair or retry: $cleanSource',
    async options => {
      const { mesh, run, left, ids, warnings } = await inbox(
        { ...options, maxFiles: 2 },
        { ...FILES, '/in/c': '{"id":3}' },
      )
      await run(append)
      expect(warnings).toEqual([expect.stringMatching(/sets aside \/in\/a, \/in\/b.*retry c PATH.*NULL/)])
      await run(append)
      expect([left(), await ids()]).toEqual([ALL, [3]])
      await mesh.fs.put('/in/a', '{"id":1}', { overwrite: true })
      await mesh.retryStreamFile('c', '/in/b')
      await run(append)
      expect([left(), await ids()]).toEqual([[], [1, 2, 3]])
    },
  )

  test.each<[string, Body]>([
    [
      'a DataFrame',
      (mesh, { paths, txn }) => mesh.read.json(paths).saveAsTable('t', { mode: 'append', ...txn }),
    ],
    [
      'an invalid option',
      (mesh, { txn }) => mesh.sql('select 1').saveAsTable('u', { replaceWhere: '', ...txn }),
    ],
    ['an invalid name', (mesh, { txn }) => mesh.sql('select 1').saveAsTable('a:b', txn)],
    ['no txn', mesh => mesh.execute('insert into t values (null)')],
    ['a syntax error', (mesh, { txn }) => mesh.execute('insret into t values (1)', txn)],
    ['an earlier statement', (mesh, { txn }) => mesh.execute('from typo; insert into t values (1)', txn)],
    ['COPY', mesh => mesh.execute(`copy (from typo) to '/out' (format csv)`)],
    ['files of a query', failingSave],
    ['files of an RDD', (mesh, { paths }) => mesh.textFile(paths).saveAsTextFile('/tables')],
    ['no await', async (mesh, batch) => void failingSave(mesh, batch).catch(nothing)],
  ])('is noticed: %s', async (_, body) => {
    const { run, left, statuses } = await inbox(DELETE)
    await run(body)
    expect([left(), await statuses()]).toEqual([ALL, ['bad', 'bad']])
  })

  test.each<[string, Body]>([
    ['a table is retried', (mesh, batch) => append(mesh, batch).catch(() => insert(mesh, batch))],
    [
      'a save is retried',
      (mesh, batch) => failingSave(mesh, batch).catch(() => mesh.sql('select 1').saveAsParquet('/out')),
    ],
    [
      'a DELETE is retried',
      (mesh, { txn }) =>
        mesh.execute('delete from t where typo', txn).catch(() => mesh.execute('delete from t', txn)),
    ],
    ['it has no rows', mesh => mesh.execute('create table t (id int)')],
    ['only a later query fails', (mesh, { txn }) => mesh.execute('insert into t values (1); from typo', txn)],
    [
      'it belongs to another loop',
      async mesh => {
        for await (const batch of mesh.newFiles('/in', { checkpoint: 'other' })) await append(mesh, batch)
      },
    ],
  ])('keeps no file if %s', async (_, body) => {
    const { run, left } = await inbox(DELETE)
    await run(body)
    expect(left()).toEqual([])
  })

  test('is not made good by the append of another file', async () => {
    const { mesh, run, left, statuses, ids, warnings } = await inbox(DELETE)
    await run(async (_, { paths }) => {
      for (const path of paths) await mesh.read.json(path).saveAsTable('t', { mode: 'append' }).catch(nothing)
    })
    expect([left(), await statuses()]).toEqual([ALL, ['partial', 'partial']])
    expect(warnings.at(-1)).toContain('retry --force c PATH')
    await mesh.execute('delete from t')
    await mesh.retryStreamFile('c', '/in/b', { force: true })
    await run(append)
    expect([left(), await ids()]).toEqual([['/in/a'], [2]])
  })

  test.each(['delete from t where id < 0', 'update t set id = 1', 'truncate t'])(
    'is not made good by %s',
    async statement => {
      const { run, left } = await inbox(DELETE)
      await run((mesh, batch) => append(mesh, batch).catch(() => mesh.execute(statement, batch.txn)))
      expect(left()).toEqual(ALL)
    },
  )

  test('leaves partial files if an interrupted run has written a table', async () => {
    const { mesh, loop, run, statuses } = await inbox(DELETE)
    for await (const batch of loop()) {
      await insert(mesh, batch)
      break
    }
    await run(failingSave)
    expect(await statuses()).toEqual(['partial', 'partial'])
  })

  test('sets its files aside without cleanSource too', async () => {
    const { mesh, run, left, ids, statuses, warnings } = await inbox({})
    await run(append)
    expect([warnings, await statuses()]).toEqual([[expect.stringContaining('sets aside')], ['bad', 'bad']])
    await mesh.retryStreamFile('c', '/in/b')
    await run(append, DELETE)
    expect([left(), await ids()]).toEqual([['/in/a'], [2]])
  })

  test('keeps the files that 0.8.0 has counted as processed, once cleanSource is added', async () => {
    const { mesh, run, left, statuses } = await inbox({})
    await run(nothing)
    {
      await using checkpoint = new HeldCheckpoint(environmentOf(mesh).files, 'c', {
        kind: 'files',
        name: '/in',
      })
      await checkpoint.acquire({})
      const reason = 'a write of its batch failed'
      await checkpoint.write(state =>
        state.next(
          {},
          [...state.files.values()].map(file => ({ ...file, reason })),
        ),
      )
    }
    await run(append, DELETE)
    expect([left(), await statuses()]).toEqual([ALL, ['partial', 'partial']])
  })

  test('names the archived files in a replay', async () => {
    const { mesh, run, ids, warnings } = await inbox(ARCHIVE, {})
    await run(append)
    const restore = await backUp(mesh.files, '/tables/.checkpoints')
    await mesh.fs.put('/in/b', FILES['/in/b'], { parents: true })
    await run(nothing)
    await restore()
    await run(failingSave)
    const [archived = ''] = mesh.files.list('/old')
    expect(warnings.at(-1)).toContain(`has not replayed ${archived}`)
    await mesh.fs.put('/in/b', mesh.files.read(archived), { parents: true })
    await run(append)
    expect(await ids()).toEqual([2])
  })
})

describe('the files of a table stay', () => {
  const IGNORING: Options = { ignoreTableLog: true }

  test.each([
    ['/in', ARCHIVE],
    ['/in/**/*.parquet', DELETE],
    ['/in/day=1/orders/*/**/*.parquet', DELETE],
    ['/in/day=1/orders/_delta_log/*.json', DELETE],
  ])('with the pattern %s', async (pattern, options) => {
    const { mesh, run, loop, left, warnings } = await inbox({ ...options, ...IGNORING }, {}, pattern)
    await mesh.sql('select 1 as id, 2 as k').saveAsTable('/in/day=1/orders', { partitionBy: ['k'] })
    const before = left()
    await run(nothing)
    expect(await Array.fromAsync(loop())).toEqual([])
    expect(left()).toEqual(before)
    expect(warnings[0]).toMatch(/^cleanSource .* of a table: \/in\/day=1\/orders/)
  })

  test.each(['_delta_log/0.json', '.hoodie/x', 'metadata/1.metadata.json'])(
    'beside %s, unlike others',
    async name => {
      const table = { [`/in/t/${name}`]: '1', '/in/t/z/1': '1' }
      const { run, left } = await inbox(IGNORING, { ...table, '/in/t2/metadata/a': '1' })
      await run(nothing)
      await run(nothing, DELETE)
      expect(left()).toEqual(Object.keys(table))
    },
  )

  test.each(['a table', 'link'])('on this machine, below %s', async name => {
    await using folder = await tempFolder('kept-files')
    for (const directory of ['_delta_log', 'k=1']) {
      await mkdir(`${folder.path}/a table/${directory}`, { recursive: true })
      await writeFile(`${folder.path}/a table/${directory}/0`, '1')
    }
    await symlink(`${folder.path}/a table/k=1`, `${folder.path}/link`)
    const { loop } = await inbox({ ...DELETE, ...IGNORING }, {}, `file:${folder.path}/${name}`)
    expect(await Array.fromAsync(loop())).toHaveLength(1)
    expect(await readdir(`${folder.path}/link`)).toEqual(['0'])
  })
})

describe('a caught error for a table that does not exist', () => {
  const GOOD = { '/in/a': '{"id":1}\n' }
  const beforeAppend =
    (statement: string): Body =>
    async (mesh, batch) => {
      await expect(mesh.execute(statement)).rejects.toThrow(/typo|u\b/)
      await append(mesh, batch)
    }

  test.each([
    'delete from u',
    'update u set id = 1',
    `delete from '/lake/u' where id in (from t)`,
    'with old as (from t) delete from u using old where u.id = old.id',
    'delete from t where id < 0; update u set id = 1',
  ])('is harmless in %s', async statement => {
    const { run, left, ids, warnings } = await inbox(DELETE, GOOD)
    await run(beforeAppend(statement))
    expect([left(), await ids()]).toEqual([[], [1]])
    expect(warnings.filter(text => text.includes('sets aside'))).toEqual([])
  })

  test('is harmless with the txn of the batch, which then creates the table', async () => {
    const { mesh, run, left } = await inbox(ARCHIVE, GOOD)
    await run(async (_, { paths, txn }) => {
      await mesh.execute('delete from u', txn).catch(nothing)
      await mesh.read.json(paths).saveAsTable('u', { mode: 'append', ...txn })
    })
    expect([left(), await mesh.sql('from u').count()]).toEqual([[], 1])
  })

  test.each([
    'delete from t where id in (from u)',
    `update t set id = (select max(id) from '/lake/u')`,
    'delete from t using u where t.id = u.id',
    'delete from t where typo',
    'truncate u',
    'insert into u values (1)',
    'merge into u using t using (id) when matched then delete',
    'delete from u; insert into v values (1)',
    'delete from u; delete from t',
    'alter table u add column n int; delete from u',
  ])('keeps the files in %s', async statement => {
    const { run, left, ids } = await inbox(DELETE, GOOD)
    await run(beforeAppend(statement))
    expect([left(), await ids()]).toEqual([['/in/a'], [1]])
  })

  test('keeps the files if it has made the body skip its load', async () => {
    const { run, left, statuses } = await inbox(DELETE, GOOD)
    await run((mesh, batch) => mesh.execute('delete from u').then(() => append(mesh, batch)))
    expect([left(), await statuses()]).toEqual([['/in/a'], ['bad']])
  })
})
