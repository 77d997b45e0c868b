import { expect, test } from 'vitest'
import { acceptedFormat } from '../../../../src/queries/formats.ts'
import { parseRequest } from '../../../../src/queries/query-request.ts'

test.each([
  [undefined, 'json'],
  ['', 'json'],
  ['*/*', 'json'],
  ['application/*', 'json'],
  ['text/*', 'csv'],
  ['Text/CSV; charset=utf-8', 'csv'],
  ['application/x-ndjson', 'ndjson'],
  ['application/x-parquet', 'parquet'],
  ['*/*, text/csv', 'csv'],
  ['text/csv, application/json', 'csv'],
  ['text/csv;q=0.5, application/json', 'json'],
  ['application/json;q=0, */*', 'ndjson'],
  ['text/html, application/xml;q=0.9, */*;q=0.8', 'json'],
  ['text/csv;q=0', undefined],
  ['text/csv;q=much', undefined],
  ['text/html', undefined],
])('Accept: %s selects the format %s', (accept, format) => {
  expect(acceptedFormat(accept)).toBe(format)
})

test('integers keep all their digits', () => {
  const body =
    '{"sql": "", "values": [9007199254740991, 9007199254740993, [-9223372036854775808], 1e30, 1.5]}'
  expect(parseRequest(Buffer.from(body)).values).toEqual([
    2 ** 53 - 1,
    2n ** 53n + 1n,
    [-(2n ** 63n)],
    1e30,
    1.5,
  ])
})

test.each<[string, string | Buffer, RegExp]>([
  ['plain SQL', 'select 1', /must be JSON such as/],
  ['no body', '', /end of JSON/],
  ['no statement', '{}', /sql: expected the text of a statement/],
  ['an unknown key', '{"sql": "select 1", "params": []}', /params/],
  ['an object as a value', '{"sql": "select $1", "values": [{"a": 1}]}', /values.*each null, a boolean/],
  ['Latin-1', Buffer.from('{"sql": "select \'ä\'"}', 'latin1'), /utf-8/],
  [
    'deep nesting',
    `{"sql": "", "values": ${'['.repeat(100_000)}${']'.repeat(100_000)}}`,
    /nested too deeply/,
  ],
])('a request body with %s is rejected', (_, body, message) => {
  expect(() => parseRequest(Buffer.from(body))).toThrow(message)
})
