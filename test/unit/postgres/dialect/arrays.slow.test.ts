import { beforeAll, expect, test } from 'vitest'
import { RULES } from '../../../../src/postgres/dialect/rules/rules.ts'
import { EDGE_VALUES, samples } from '../../../support/postgres/dialect/edge-values.ts'
import { testRules } from '../../../support/postgres/dialect/rule-tests.ts'
import { useTwins } from '../../../support/postgres/dialect/twins.ts'

const twins = useTwins()

const TEXT = EDGE_VALUES['text']![0]!
const INTEGER = samples('INTEGER', '1 3 7')

testRules(twins, RULES['Arrays']!, {
  'output(record)': { args: { 0: TEXT }, write: a => `row(${a}, 1.50, true, array[${a}], row(${a}))` },
  array_to_string: { args: { 1: [`''`, `'😀 '`] } },
  'string_to_array, string_to_table': { args: { 1: samples('VARCHAR', ['', ',', 'ab']) } },
  'array_position, array_positions, array_remove, array_replace, array_append, ||(array any)': {
    args: { 1: INTEGER, 2: INTEGER },
  },
  'array_prepend, ||(any array)': { args: { 0: INTEGER } },
})

beforeAll(() =>
  twins.create(
    'posts',
    'id INT, tags VARCHAR[], price DECIMAL(6, 2)',
    `(1, ARRAY['b', 'a'], 1.5), (2, ARRAY['a', NULL], 0), (3, NULL, NULL)`,
  ),
)

test.for([
  `select tags || 'x'::text, 'x'::text || tags, tags || '{y}', tags || null, tags[:1], tags[2:], tags[null] from posts`,
  `select array_remove(tags, null), array_position(tags, null), tags @> '{}', tags && null, tags = '{b,a}' from posts`,
  `select array_remove(array_agg(price order by id), null)::text, array_agg(price) @> array[1.5], array_position(array_agg(price order by id), 1.501) from posts`,
  `select array_append(array[price], null)::text, array_remove(array[price, 2.25], 0.00)::text from posts`,
  `select array_agg(distinct tag), array_agg(id order by id desc) filter (where n = 1) from posts, unnest(tags) with ordinality u(tag, n)`,
  `select array_agg(p), (array_agg(id))[1], array_agg(id) filter (where false) from (select * from posts order by id desc) p`,
  `select array_to_string(array(select id from posts q where q.id < p.id order by 1), '-') from posts p order by id`,
  `select tags, array_agg(id) over (order by id rows between 1 preceding and 1 preceding) from posts order by tags desc`,
  `select q from posts p left join posts q on q.id = p.id + 1 order by p.id`,
  `select id from posts where tags >= '{a}' and tags < '{c}' order by id`,
  `select id from posts where array[id, 1] between '{1,5}' and array[2] || 7 order by id`,
  `select id from (select * from posts where tags > string_to_array('a', ',')) p where tags <= '{z}' order by id`,
  `select id from posts where (id, tags) > (1, '{a}') and (id, tags) < (3, '{}') order by id`,
  `select array['NaN'::float8, 0] @> array['NaN', '-0']::float8[]`,
])('%s', async sql => {
  const expected = await twins.expected(sql)
  expect(expected).toBeInstanceOf(Array)
  expect(await twins.actual(sql)).toEqual(expected)
})

test('an array can be a parameter', async () => {
  expect(await twins.actual('select id from posts where tags && $1', ['{b,"c d"}'])).toEqual([['1']])
})

test.for([
  ['select array_agg(tags) from posts', 'an array of arrays'],
  [`select array['1.0'::jsonb] = array['1'::jsonb]`, 'the type jsonb'],
  [`select array[interval '1 day'] && array[interval '24 hours']`, 'intervals'],
] as const)('%s is refused', async ([sql, cause]) => {
  expect(await twins.actual(sql)).toEqual({ sqlstate: '0A000', message: expect.stringContaining(cause) })
})
