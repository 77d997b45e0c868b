import { gzipSync } from 'node:zlib'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { raw, workbook } from '../../../support/sql/workbooks.ts'

const line = n => `{"n":${n}}\n`
const CUT = '{"n":9}\n{"n":'

function inbox(files, reader = (mesh, paths) => mesh.jsonLines(paths)) {
  const warnings = []
  const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  onTestFinished(() => mesh.close())
  const read = paths => reader(mesh, paths)
  return {
    mesh,
    warnings,
    read,
    put: (path, text) => mesh.fs.put(path, text, { parents: true, overwrite: true }),
    load: async (options, after = () => {}) => {
      for await (const batch of mesh.newFiles('/in', { checkpoint: 'c', ...options })) {
        await read(batch.paths).saveAsTable('t', { mode: 'append', ...batch.txn })
        after()
      }
    },
    numbers: async () => (await mesh.sql('select n::int n from t order by n').collect()).map(({ n }) => n),
    statuses: async () => (await mesh.streamFiles('c')).map(({ path, status }) => `${status} ${path}`),
  }
}

function crash() {
  throw new Error('crash')
}

describe('validate', () => {
  test.each([
    [
      'a fraction among declared integers',
      'k,n\na,1.9\n',
      { types: { n: 'INTEGER' } },
      { types: { n: 'DOUBLE' } },
      [2],
    ],
    ['a total', 'k,n\na,1\nb,2\nTotal,3\n', {}, { skipFooter: 1 }, [1, 2]],
    ['a doubtful title', 'k,v\n\nname,n\na,1\n', {}, { skip: 2 }, [1]],
  ])('%s stops the loop until it has the option', async (_, text, before, after, loaded) => {
    let options: object = before
    const { load, read, numbers, warnings } = inbox({ '/in/1': text }, (mesh, paths) =>
      mesh.read.csv(paths, options),
    )
    await expect(load({ validate: read })).rejects.toMatchObject({ code: 'BAD_CONTENT' })
    options = after
    await load({ validate: read })
    expect([await numbers(), warnings]).toEqual([loaded, []])
  })

  const sheet = (...last) => workbook([{ rows: [['k', 'n'], ['a', 1], ['b', 2], last] }])
  const xlsx = (mesh, [path], more = 'header = true') => mesh.sql(`from read_xlsx('${path}', ${more})`)
  const csv = (mesh, paths, more) => mesh.csv(paths, { header: true, ...more })

  test.each([
    ['a total in a sheet', xlsx, sheet('Total', 3), 'skip_footer = 1', [1, 2]],
    ['an error in a sheet', xlsx, sheet(raw('e', '<v>#N/A</v>'), 4), 'ignore_errors = true', [1, 2, 4]],
    ['a doubtful title in an RDD', csv, 'k,v\n\nname,n\na,1\n', { skip: 2 }, [1]],
    ['another encoding in an RDD', csv, Buffer.from('n,k\n1,café\n', 'latin1'), { encoding: 'latin1' }, [1]],
  ])('%s stops the loop until it has the option', async (_, reader, content, option, loaded) => {
    const given = []
    const { load, read, numbers, statuses } = inbox({ '/in/1': content }, (mesh, paths) =>
      reader(mesh, paths, ...given),
    )
    await expect(load({ validate: read })).rejects.toMatchObject({ code: 'BAD_CONTENT' })
    given.push(option)
    await load({ validate: read })
    expect([await numbers(), await statuses()]).toEqual([loaded, []])
  })

  test.each([
    ['a DataFrame', (mesh, paths, more) => mesh.read.csv(paths, { schema: { d: 'DATE' }, ...more })],
    ['an RDD', (mesh, paths, more) => mesh.csv(paths, { header: true, types: { d: 'date' }, ...more })],
  ])('dates with two readings stop the loop of %s until it names their format', async (_, reader) => {
    let more = {}
    const { mesh, load, read, statuses } = inbox({ '/in/1': 'd\n03/04/2026\n' }, (own, paths) =>
      reader(own, paths, more),
    )
    await expect(load({ validate: read })).rejects.toThrow('dateFormat')
    expect((await statuses()).join()).not.toContain('aside')
    more = { dateFormat: '%m/%d/%Y' }
    await load({ validate: read })
    expect(await mesh.sql('select month(d)::int as m from t').collect()).toEqual([{ m: 3 }])
  })

  test.each([
    ['JSON lines', undefined, line, CUT],
    ['a cut character', undefined, line, Buffer.from('{"n":9}\n{"k":"é').subarray(0, -1)],
    ['binary data', undefined, line, Buffer.from([1, 2, 0xff, 3, 10])],
    ['truncated gzip', undefined, n => gzipSync(line(n)), gzipSync(line(9).repeat(99)).subarray(0, 25)],
    [
      'a parser of the program',
      (mesh, paths) => mesh.textFile(paths).map(text => JSON.parse(text)),
      line,
      CUT,
    ],
    ['a DataFrame of JSON', (mesh, paths) => mesh.read.json(paths), line, CUT],
    [
      'a DataFrame of CSV',
      (mesh, paths) => mesh.read.csv(paths, { schema: { n: 'INTEGER' } }),
      n => `n\n${n}\n`,
      'n\n9\nnine\n',
    ],
  ])('sets aside a bad file, and loads it once it is repaired: %s', async (_, reader, good, bad) => {
    const { load, read, put, numbers, statuses, warnings } = inbox(
      { '/in/1': bad, '/in/2': good(2), '/in/3': good(3) },
      reader,
    )
    await load({ validate: read })
    expect([await numbers(), await statuses()]).toEqual([[2, 3], ['bad /in/1']])
    expect(warnings).toEqual([expect.stringMatching(/sets aside \/in\/1 until it is repaired: ./)])
    await put('/in/1', good(1))
    await load({ validate: read, onChange: 'ignore' })
    expect([await numbers(), await statuses()]).toEqual([[1, 2, 3], []])
  })

  test('frees a loop that is stuck, names the file at each start, and forgets it once it is removed', async () => {
    const { mesh, load, read, numbers, statuses, warnings } = inbox({ '/in/1': line(1), '/in/2': CUT })
    await expect(load()).rejects.toMatchObject({ code: 'BAD_CONTENT' })
    expect(await statuses()).toEqual(['unfinished /in/1', 'unfinished /in/2'])
    await load({ validate: read })
    expect(await mesh.streamFiles('c')).toMatchObject([{ reason: expect.stringContaining('line 2') }])
    expect(warnings.at(-1)).toContain('has set aside /in/2')
    await mesh.fs.rm('/in/2')
    await load()
    expect([await numbers(), await statuses()]).toEqual([[1], []])
  })

  test('blames no file for an error of the program', async () => {
    const { mesh, load, statuses } = inbox({ '/in/1': line(1) })
    await expect(load({ validate: () => mesh.sql('select typo') })).rejects.toMatchObject({
      code: 'SQL_INVALID',
    })
    await expect(load({ validate: paths => paths })).rejects.toThrow('returns an RDD or DataFrame')
    expect(await statuses()).toEqual([])
  })
})

describe('a value that does not fit names the files of its batch', () => {
  test.each([
    ['skip', ({ mesh }) => mesh.skipStreamFile('c', '/in/1')],
    ['validate', ({ mesh }) => ({ validate: paths => mesh.read.json(paths, { schema: { n: 'INTEGER' } }) })],
  ])('and the others load with %s', async (_, remedy) => {
    const context = inbox({ '/in/1': line('"x"'), '/in/2': line('"2"') })
    await context.mesh.execute('create table t (n integer)')
    const text = expect.stringMatching(/does not fit.*\nThe batch has \/in\/1, \/in\/2 .*streams skip c PATH/)
    await expect(context.load()).rejects.toMatchObject({ code: 'SQL_FAILED', message: text, stack: text })
    await context.load(await remedy(context))
    expect(await context.numbers()).toEqual([2])
  })

  test('or the first of many', async () => {
    const files = Array.from({ length: 12 }, (_, n) => [`/in/${n}`, line(n === 9 ? '"x"' : n)])
    await expect(inbox(Object.fromEntries(files)).load()).rejects.toMatchObject({
      code: 'TASK_FAILED',
      message: expect.stringMatching(/The batch has \/in\/0, .* and \d+ more/),
    })
  })
})

test('with mergeSchema, a JSON key outside the schema gets a warning', async () => {
  const { mesh, warnings } = inbox({ '/in/1': '{"s":{"a":"x"},"w":"y"}', '/in/2': '{"s":{"a":"z","b":"v"}}' })
  const schema = { s: 'STRUCT(a VARCHAR)' }
  const merging = { mode: 'append', mergeSchema: true }
  for await (const { paths, txn } of mesh.newFiles('/in', { checkpoint: 'c', maxFiles: 1 }))
    await mesh.read.json(paths, { schema }).saveAsTable('t', { ...merging, ...txn })
  await mesh.read.json('/in', { schema }).saveAsTable('t', { mode: 'overwrite' })
  await mesh.read.json('/in/1', { schema: { ...schema, w: 'VARCHAR' } }).saveAsTable('t', merging)
  await mesh.read.json('/in/2').saveAsTable('t', merging)
  expect(await mesh.sql('select max(w) w, max(s.b) b from t').first()).toEqual({ w: 'y', b: 'v' })
  expect(warnings).toEqual([
    expect.stringMatching(/^\/in\/1: .*"w"/),
    expect.stringMatching(/^\/in\/2: .*"s.b"/),
  ])
})

describe('CSV', () => {
  const types = { id: 'INTEGER', name: 'VARCHAR' }
  const GOOD = 'id,name\n1,"a"\n'
  const WIDER = 'id,name,w\n2,b,x\n'
  const TRUNCATED = 'id,name\n1,"d"\n2,"e'
  const merging = { mode: 'append', mergeSchema: true }
  const merged = [
    { id: 1, name: 'a', w: null },
    { id: 2, name: 'b', w: 'x' },
  ]

  test.each([
    ['an error page', '<!DOCTYPE html>\n<html>\n<body>Not found</body>\n</html>\n', {}],
    ['a file without a header', '2,b\n3,c\n', { unionByName: true }],
    ['a truncated file', TRUNCATED, { unionByName: true }],
  ])('%s is set aside, alone or not, and new columns load', async (_, bad, options) => {
    const { mesh, statuses, warnings } = inbox({ '/in/1': GOOD, '/in/2': WIDER, '/in/3': bad, '/in/4': bad })
    const validate = paths => mesh.read.csv(paths, { schema: types, ...options })
    for await (const { paths, txn } of mesh.newFiles('/in', { checkpoint: 'c', validate, maxFiles: 3 }))
      await mesh.read.csv(paths, { types }).saveAsTable('t', { ...merging, ...txn })
    expect(await mesh.sql('from t order by id').collect()).toEqual(merged)
    expect(await statuses()).toEqual(['bad /in/3', 'bad /in/4'])
    expect(warnings.filter(text => !text.includes(' aside '))).toEqual([])
  })

  test.each([1, 3])('headers in capitals load, in batches of %i', async maxFiles => {
    const { mesh } = inbox({
      '/in/1': 'ID,NAME,SEEN\n1,a,2026-01-02 03:04:05\n',
      '/in/2': 'id,name,seen\n2,b,\n',
      '/in/3': 'Id,Name,Seen\n3,c,\n',
    })
    const schema = { ...types, seen: 'TIMESTAMP' }
    const validate = paths => mesh.read.csv(paths, { schema, unionByName: true })
    for await (const { paths, txn } of mesh.newFiles('/in', { checkpoint: 'c', validate, maxFiles }))
      await mesh.read.csv(paths, { types: schema }).saveAsTable('t', { mode: 'append', ...txn })
    expect(await mesh.read.table('t', { schema }).orderBy('id').collect()).toEqual([
      { id: 1, name: 'a', seen: new Date('2026-01-02T03:04:05Z') },
      { id: 2, name: 'b', seen: null },
      { id: 3, name: 'c', seen: null },
    ])
  })

  test('a file without a header never gives rows of NULL', async () => {
    const { mesh } = inbox({ '/in/1': GOOD, '/in/2': '2,b\n' })
    await expect(mesh.read.csv('/in', { schema: types }).saveAsTable('t', merging)).rejects.toThrow(
      /\/in\/2.*header: false/,
    )
    expect(await mesh.read.csv('/in/2', { schema: types, header: false }).collect()).toEqual([
      { id: 2, name: 'b' },
    ])
  })

  test.each([
    ['a DataFrame', (mesh, paths) => mesh.read.csv(paths, { header: true })],
    ['an RDD', (mesh, paths) => mesh.csv(paths, { header: true, types: true })],
  ])('%s warns of a single record that is read as a header', async (_, reader) => {
    const files = { '/in/1': 'n,s\n1,a\n', '/in/2': '2,b', '/in/3': 'n,2026\n' }
    const { load, put, numbers, warnings } = inbox(files, reader)
    await load()
    await put('/in/2', 'n,s\n2,b')
    await load({ onChange: 'reload' })
    expect(await numbers()).toEqual([1, 2])
    expect(warnings).toEqual([expect.stringMatching(/\/in\/2.*may be a record/)])
  })

  test('a quote that is never closed is an error, unlike a stray one', async () => {
    const { mesh } = inbox({
      '/good': GOOD,
      '/cut': TRUNCATED,
      '/long': `id,name\n${'1,"d"\n'.repeat(200)}2,"e`,
      '/stray': 'id,name\n1,5" disk\n2,"Al" B\n3,"c"',
    })
    const names = async (path, options) => (await mesh.read.csv(path, options).collect()).map(row => row.name)
    for (const paths of ['/cut', '/long', ['/good', '/cut'], ['/cut', '/good']])
      await expect(names(paths)).rejects.toMatchObject({
        code: 'BAD_CONTENT',
        message: expect.stringContaining("quote: ''"),
      })
    expect(await names('/cut', { quote: '' })).toEqual(['"d"', '"e'])
    expect(await names('/stray')).toEqual(['5" disk', '"Al" B', '"c"'])
  })

  test('a new column outside the schema gets a warning', async () => {
    const { mesh, warnings } = inbox({ '/in/1': GOOD, '/in/2': WIDER })
    await mesh.read.csv('/in/2', { schema: types }).saveAsTable('t', merging)
    await mesh.read.csv('/in', { schema: types }).collect()
    const all = mesh.read.csv('/in', { types, unionByName: true })
    expect(await all.orderBy('id').collect()).toEqual(merged)
    await all.select('id', 'name').saveAsTable('t', merging)
    const warning = expect.stringContaining('the schema lacks are left out: "w"')
    expect(warnings).toEqual([warning])
  })

  test.each([
    ['a DataFrame', (mesh, paths) => mesh.read.csv(paths)],
    ['an RDD', (mesh, paths) => mesh.csv(paths, { header: true, types: true })],
  ])('validate does not repeat a warning of %s', async (_, reader) => {
    const { load, read, warnings } = inbox({ '/in/1': 'id,v\n1,"2,500"\n' }, reader)
    await load({ validate: read })
    expect(warnings).toEqual([expect.stringContaining('decimal')])
  })
})

describe('a file of an unfinished batch', () => {
  test('is loaded after a repair if no table has taken the batch', async () => {
    const { load, put, numbers, warnings } = inbox({ '/in/1': line(1), '/in/2': CUT })
    await expect(load()).rejects.toMatchObject({ code: 'BAD_CONTENT' })
    await put('/in/2', line(2))
    await load()
    expect(await numbers()).toEqual([1, 2])
    expect(warnings).toEqual([expect.stringContaining('reads the new content of /in/2')])
  })

  test.each([
    ['putting it back', ({ put }) => put('/in/2', line(2)), {}, []],
    ['skipping it', ({ mesh }) => mesh.skipStreamFile('c', '/in/2'), {}, ['partial /in/2']],
    ['skipChanged', () => {}, { skipChanged: true }, ['partial /in/2']],
  ])(
    'that changes after a table has taken it stops the loop, until %s',
    async (_, remedy, options, excluded) => {
      const context = inbox({ '/in/1': line(1), '/in/2': line(2) })
      const { load, put, numbers, statuses } = context
      await expect(load({}, crash)).rejects.toThrow('crash')
      await put('/in/2', line(22))
      await put('/in/3', line(3))
      await expect(load()).rejects.toThrow(/\/in\/2\. Put them back.*streams skip c .*skipChanged/)
      await remedy(context)
      await load({ onChange: options.skipChanged && 'ignore', ...options })
      expect([await numbers(), await statuses()]).toEqual([[1, 2, 3], excluded])
    },
  )

  test('that was moved away and left out is loaded when it is back', async () => {
    const { mesh, load, numbers } = inbox({ '/in/1': line(1), '/in/2': line(2) })
    for await (const _ of mesh.newFiles('/in', { checkpoint: 'c' })) break
    await mesh.fs.mv('/in/2', '/2')
    await load({ skipChanged: true })
    await mesh.fs.mv('/2', '/in/2')
    await load()
    expect(await numbers()).toEqual([1, 2])
  })
})

describe('skip and retry', () => {
  test('leave out a file, and load it once later', async () => {
    const { mesh, load, numbers, statuses } = inbox({ '/in/1': line(1), '/in/2': line(2) })
    for await (const _ of mesh.newFiles('/in', { checkpoint: 'c' })) break
    await mesh.skipStreamFile('c', '/in/2')
    expect(await statuses()).toEqual(['unfinished /in/1', 'skipped /in/2'])
    await load()
    expect(await numbers()).toEqual([1])
    await mesh.retryStreamFile('c', '/in/2')
    await load()
    await load()
    expect(await numbers()).toEqual([1, 2])
  })

  test('reach a running loop', async () => {
    const { mesh } = inbox({ '/in/1': '1', '/in/2': '2', '/in/3': '3' })
    const loop = mesh.newFiles('/in', { checkpoint: 'c', maxFiles: 1, follow: true })
    await loop.next()
    await mesh.skipStreamFile('c', '/in/2')
    expect((await loop.next()).value.paths).toEqual(['/in/3'])
    const [next] = await Promise.all([loop.next(), mesh.retryStreamFile('c', '/in/2')])
    expect(next.value.paths).toEqual(['/in/2'])
    await loop.return()
  })

  test('skip the change of a processed file, and load that file again only by force', async () => {
    const { mesh, load, put, numbers } = inbox({ '/in/1': line(1), '/other': '1' })
    await load()
    await expect(mesh.skipStreamFile('c', '/in/1')).rejects.toThrow('has loaded /in/1 already')
    for (const request of ['skipStreamFile', 'retryStreamFile'])
      for (const given of [
        ['c', '/in/typo'],
        ['c', '/other'],
        ['typo', '/in/1'],
      ])
        await expect(mesh[request](...given)).rejects.toMatchObject({ code: 'NOT_FOUND' })
    await put('/in/1', line(2))
    await expect(load()).rejects.toThrow('streams skip c PATH')
    await mesh.skipStreamFile('c', '/in/1')
    await load()
    expect(await numbers()).toEqual([1])
    await expect(mesh.retryStreamFile('c', '/in/1')).rejects.toThrow(/delete those.*force/)
    await mesh.execute('delete from t where n = 1')
    await mesh.retryStreamFile('c', '/in/1', { force: true })
    await load()
    expect(await numbers()).toEqual([2])
  })
})
