import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

describe('dates in JSON', () => {
  const localWith = (...texts: string[]) =>
    createLocal({ files: { '/a.jsonl': texts.map(v => JSON.stringify({ v })).join('\n') }, onWarning() {} })

  test.each([
    ['14/03/2026', '02/04/2026'],
    ['3/14/2026', '4/2/2026'],
    ['2026/03/14', '2026/04/02'],
    ['14 Mar 2026', '2 Apr 2026'],
  ])('%s is a date, and keeps its spelling in a text column', async (...texts) => {
    const local = localWith(...texts)
    expect(await local.read.json('/a.jsonl').collect()).toEqual([
      { v: new Date('2026-03-14') },
      { v: new Date('2026-04-02') },
    ])
    await local.execute(`create table t (v text); insert into t from '/a.jsonl'`)
    expect(await local.sql('from t').collect()).toEqual(texts.map(v => ({ v })))
  })

  test.each([['03/04/2026'], ['1,5', '2,25'], ['1.10.22', '2.11.30'], ['14/03/2026', 'soon']])(
    '%s stays text',
    async (...texts) => {
      expect(
        await localWith(...texts)
          .read.json('/a.jsonl')
          .collect(),
      ).toEqual(texts.map(v => ({ v })))
    },
  )

  test('one with two readings is refused as a date until dateformat decides', async () => {
    const month = (options = '') =>
      localWith('03/04/2026').sql(`select month(v::date) m from read_json('/a.jsonl'${options})`).first()
    await expect(month()).rejects.toThrow(`read_json(path, dateformat = '%d/%m/%Y')`)
    expect(await month(`, dateformat = '%d/%m/%Y'`)).toEqual({ m: 4n })
  })
})

describe('JSON keys that differ only in case', () => {
  const files = {
    '/a.jsonl':
      '{"id":1,"at":{"x":1},"data":[{"t":7,"T":8}],"headers":{"Accept":"a"}}\n{"id":2,"headers":{"accept":"b"}}\n',
    '/b.jsonl': '{"t":1,"T":2}\n',
  }

  test.each(['', ', ignore_errors = true'])(
    'make their object JSON, and are refused as columns%s',
    async option => {
      const local = createLocal({ files, onWarning: text => expect.unreachable(text) })
      const read = (from: string) => local.sql(`from ${from} order by 1`, { integers: 'number' }).collect()
      const query = `select "at".x, data[1] ->> 'T' as upper, headers ->> 'accept' as accept from read_json('/a.jsonl'${option})`
      expect(await read(`(${query})`)).toEqual([
        { x: 1, upper: '8', accept: null },
        { x: null, upper: null, accept: 'b' },
      ])
      await expect(read(`read_json('/b.jsonl'${option})`)).rejects.toThrow('key "T"')
    },
  )
})
