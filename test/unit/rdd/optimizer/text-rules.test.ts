import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { RDD } from '../../../../src/rdd/index.ts'
import type { CsvOptions } from '../../../../src/rdd/io/formats/csv/csv-options.ts'
import { Optimizer } from '../../../../src/rdd/optimizer/optimizer.ts'
import { recordSources } from '../../../../src/rdd/optimizer/sources.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'

type Local = ReturnType<typeof createLocal>
type Files = Record<string, string | Uint8Array>

afterEach(() => void vi.restoreAllMocks())

/** Collects a source that is pruned for `use`, whatever the program reads. */
async function read(files: Files, open: (local: Local) => RDD<unknown>, use = {}) {
  let nodes: Plan['nodes'] = []
  vi.spyOn(Optimizer.prototype, 'optimize').mockImplementation(plan => {
    const whole = { fields: undefined, condition: undefined }
    const { fields, condition } = { ...whole, ...use }
    const selection = fields && { fields }
    nodes = recordSources(plan).map((source, id) => source?.prune({ selection, condition }) ?? plan.nodes[id])
    return { ...plan, nodes }
  })
  const warnings: string[] = []
  const local = createLocal({ files, onWarning: text => warnings.push(text) })
  try {
    const partitions = await open(local).glom().collect()
    const pruning = nodes.find(node => node.pruning)?.pruning
    return { partitions, rows: partitions.flat(), warnings, pruning }
  } finally {
    await local.close()
  }
}

function csv(text: string, options: CsvOptions, fields?: string[]): ReturnType<typeof read> {
  return read({ '/a.csv': text }, local => local.csv('/a.csv', options), { fields })
}

function only(rows: readonly unknown[], fields: readonly string[]): unknown[] {
  return rows.map(row =>
    Object.fromEntries(Object.entries(row ?? {}).filter(([name]) => fields.includes(name))),
  )
}

describe('CSV', () => {
  test('rows have only the wanted columns, with their inferred types', async () => {
    const fields = ['__proto__', 'absent', 'c', 'toString']
    const { rows } = await csv('a,b,c\n1,x,2\n3,"y,z",\n', { header: true, types: true }, fields)
    expect(rows).toStrictEqual([{ c: 2 }, { c: null }])
    expect((await csv('1,2,3\n', { columns: ['a', 'b', 'a'] }, ['a'])).rows).toStrictEqual([{ a: '3' }])
    expect((await csv('a,b\n1,2\n', { header: true }, [])).rows).toStrictEqual([{}])
  })

  test('rows that are arrays are not pruned', async () => {
    expect(await csv('1,2\n', {}, ['0'])).toMatchObject({ rows: [['1', '2']], pruning: undefined })
  })

  test('a value of the wrong type fails the job only if it is read, but always drops its record', async () => {
    const [text, options] = ['a,b\n1,2\n3,x\n', { header: true, types: { b: 'number' } }] as const
    expect((await csv(text, options, ['a'])).rows).toEqual([{ a: '1' }, { a: '3' }])
    await expect(csv(text, options, ['b'])).rejects.toThrow('line 3: column "b" is a number')
    expect((await csv(text, { ...options, mode: 'dropMalformed' }, ['a'])).rows).toEqual([{ a: '1' }])
  })

  test('a total is noticed in columns that are not read', async () => {
    for (const total of ['Total,,3', ',Total,3'])
      await expect(csv(`a,b,c\nx,y,1\nx,y,2\n${total}\n`, { header: true }, [])).rejects.toThrow('skipFooter')
    expect((await csv('a,b,c\nx,y,3\nTotal,of,all\n', { header: true }, [])).warnings).toEqual([])
  })

  test('untidy files give the same rows, warnings and errors as without pruning', async () => {
    const value = fc.constantFrom('', '', ' ', '1', 'x', 'Total', '"a,b"', '""', '"', 'n/a')
    const record = fc.oneof(
      { weight: 12, arbitrary: fc.array(value, { minLength: 3, maxLength: 3 }) },
      { weight: 1, arbitrary: fc.array(value, { maxLength: 5 }) },
    )
    const strict = fc.record(
      {
        skipEmpty: fc.boolean(),
        trim: fc.boolean(),
        skipFooter: fc.nat(1),
        nullValues: fc.constant(['n/a']),
      },
      { requiredKeys: [] },
    )
    const dropping = fc.constantFrom({}, {
      mode: 'dropMalformed',
      types: { b: 'number', c: 'number' },
    } as const)
    const records = fc.array(record, { maxLength: 5 })
    await fc.assert(
      fc.property(
        records,
        strict,
        dropping,
        fc.subarray(['a', 'b', 'c']),
        async (lines, some, more, fields) => {
          const text = ['a,b,c', ...lines.map(values => values.join())].join('\n')
          const options = { header: true, ...some, ...more }
          const [whole, pruned] = [
            await csv(text, options).then(({ rows, warnings }) => [only(rows, fields), warnings], String),
            await csv(text, options, fields).then(({ rows, warnings }) => [rows, warnings], String),
          ]
          expect(pruned).toEqual(whole)
        },
      ),
      { numRuns: runs(30, 500) },
    )
  })
})

describe('JSON lines', () => {
  const json = (text: string, fields?: string[], options = {}): ReturnType<typeof read> =>
    read({ '/a.jsonl': text }, local => local.jsonLines('/a.jsonl', options), { fields })

  test.each([{}, { mode: 'dropMalformed' }])(
    'objects are narrowed, and other values are not: %j',
    async options => {
      const { rows } = await json('{"a":{"b":1},"b":2}\n{"b":3}\n\n[1]\nnull\n', ['a'], options)
      expect(rows).toStrictEqual([{ a: { b: 1 } }, {}, [1], null])
    },
  )

  test('plain lines are not a source of records', async () => {
    const lines = await read({ '/a': '{}\n' }, local => local.textFile('/a'), { fields: ['a'] })
    expect(lines.pruning).toBeUndefined()
  })

  test('a line that is malformed in an unread field still fails or is dropped', async () => {
    const text = '{"a":1}\n{"a":2,"b":?}\n'
    await expect(json(text, ['a'])).rejects.toThrow('line 2 is not valid JSON')
    const { rows, warnings } = await json(text, ['a'], { mode: 'dropMalformed' })
    expect([rows, warnings]).toEqual([
      [{ a: 1 }],
      (await json(text, undefined, { mode: 'dropMalformed' })).warnings,
    ])
  })

  test('long numbers stay exact in the fields that are read', async () => {
    const long = 12345678901234567891n
    const lines = [
      `{"a" : ${long}}`,
      `{"a":[-${long}]}`,
      `{"\\u0061":${long}}`,
      ` [${long}]`,
      `{"a":1,"(+":${long}}`,
    ]
    const { rows } = await json(lines.join('\n'), ['(+', 'a'])
    expect(rows).toEqual([{ a: long }, { a: [-long] }, { a: long }, [long], { a: 1, '(+': long }])
    expect((await json('{"a":1.50,"b":1}', ['a'], { decimals: 'string' })).rows).toEqual([{ a: '1.50' }])
  })

  test('rounding is reported only for a field that is read', async () => {
    const text = '{"a":1.5,"b":0.12345678901234567890123}'
    expect((await json(text, ['a'])).warnings).toEqual([])
    expect((await json(text, ['b'])).warnings.join()).toContain('which is rounded')
  })
})

describe.each([
  ['csv', 'a,b\n1,2\n', { header: true }],
  ['jsonLines', '{"a":"1","b":"2"}\n', {}],
] as const)('folder columns of %s', (format, text, given) => {
  const files = { '/t/day=1/f': text, '/t/day=2/f': text, '/t/day=3/f.gz': gzipSync(text) }
  const open = (options: object) => (local: Local) =>
    format === 'csv' ? local.csv('/t/*/*', { ...given, ...options }) : local.jsonLines('/t/*/*', options)
  const condition = { op: '===', field: 'day', value: '2' } as const

  test('they are pruned like other fields', async () => {
    const { rows } = await read(files, open({ folderColumns: true }), { fields: ['a'] })
    expect(rows).toStrictEqual([{ a: '1' }, { a: '1' }, { a: '1' }])
  })

  test('files that they rule out are skipped, and their partitions stay', async () => {
    const whole = await read(files, open({ folderColumns: true }))
    const { partitions, pruning } = await read(files, open({ folderColumns: true }), { condition })
    expect(partitions).toEqual(whole.partitions.map(rows => rows.filter(row => Object(row).day === '2')))
    expect([partitions.flat().length, pruning]).toEqual([1, { skippedFiles: 2 }])
  })

  test.each([
    { folderColumns: false },
    { folderColumns: true, mode: 'dropMalformed' },
    { folderColumns: true, ignoreCorruptFiles: true },
  ])('no file is skipped with %j', async options => {
    expect((await read(files, open(options), { condition })).rows).toHaveLength(3)
  })
})
