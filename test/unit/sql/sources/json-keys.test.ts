import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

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
