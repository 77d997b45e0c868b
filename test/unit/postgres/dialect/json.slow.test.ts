import { beforeAll, expect, test } from 'vitest'
import { RULES } from '../../../../src/postgres/dialect/rules/rules.ts'
import { samples } from '../../../support/postgres/dialect/edge-values.ts'
import { testRules, type Hints } from '../../../support/postgres/dialect/rule-tests.ts'
import { useTwins } from '../../../support/postgres/dialect/twins.ts'

const twins = useTwins()

const DOCUMENTS = [
  'null',
  ' 1.50 ',
  '"a"',
  '[ ]',
  '{}',
  '["a", null,[1e2 , {"b":-0.0,"a":1.50E-3}], -12.5e+1, 0e3, -0.5, 0.1234567890123456789012]',
  '\n{"b":1, "a": 0, "0": false, "\\u0061" : {"é":[true, 1.0], "zz": {}, "c": "],{\\":", "c,": [[]]}, "": null}',
  String.raw`{"a": "\u00e9\/\u001F\\u001F\ud83d\ude00\n", "b": 1.0, "a/b": "NaN,]"}`,
]
const INVALID = ['', '[1,]', '{"a":1, }', 'NaN', '[-inf]', '01', '{a:1}', '1 2']
const asJsonb = (texts: string | string[]) => samples('VARCHAR', texts, column => `${column}::jsonb`)
const KEYS = samples('VARCHAR', ['a', 'b', '', '0', 'a/b', '*'])
const SCALARS = asJsonb('null true false 1 1.0 10 -2.5 1e10 "1" "a" "\\n" [] {"a":1.0} {"a":1}')
const PATTERNS = ['1.5', '"a"', '{}', '[[{"b":0}], null]', '{"b":1, "a":{"é":[1]}}', '{"a":{"é":1}}'].map(
  text => `'${text}'::jsonb`,
)

/** These documents are harder than the edge values that all families share. */
const documentHints: Hints = Object.fromEntries(
  RULES['JSON']!.flatMap(({ names, signatures }) =>
    signatures
      .filter(([first]) => first?.startsWith('json'))
      .flatMap(signature =>
        names.map(name => [
          `${name}(${signature.join(' ')})`,
          { args: signature.map((type, at) => argumentOf(name, type, at)) },
        ]),
      ),
  ),
)

function argumentOf(name: string, type: string, at: number) {
  if (name === ['<@', '@>'][at]) return PATTERNS
  if (/^([<=>]+|bool|int.|float.|numeric)$/.test(name)) return SCALARS
  if (name.startsWith('#') && at === 1) return [`'{}'`, `'{a,é,-1}'`, `array['0']`, `'{a,NULL}'`]
  return { json: samples('JSON', DOCUMENTS), jsonb: asJsonb(DOCUMENTS), text: KEYS, '...': [`'a'`, `'2'`] }[
    type
  ]
}

testRules(twins, RULES['JSON']!, {
  ...documentHints,
  '::json, ::jsonb': { args: { 0: samples('VARCHAR', [...DOCUMENTS, ...INVALID]) } },
  numeric: { isApproximate: true },
  row_to_json: { args: { 0: KEYS }, write: a => `row_to_json(row(${a}, array[row(1.50, ${a})]))` },
  json_build_object: { write: a => `json_build_object('b', ${a}, ${a}, 1, 2.50, null, true, 'x')` },
  jsonb_build_object: { write: a => `jsonb_build_object('ab', ${a}, ${a}, 1, 'a', null)` },
})

beforeAll(async () => {
  await twins.create(
    'users',
    'id INT, name VARCHAR, data VARCHAR',
    `(1, 'Ann', '{"n":5,"tags":["x","y"],"o":{"k":"v"}}'), (2, 'B"o', '{"n":7.50,"tags":[]}'), (3, NULL, NULL)`,
  )
  await twins.create(
    'orders',
    'id INT, buyer INT, price DECIMAL(6, 2)',
    '(1, 1, 1.5), (2, 1, 20), (3, 2, NULL)',
  )
})

async function expectSame(sql: string) {
  const expected = await twins.expected(sql)
  expect(expected).toBeInstanceOf(Array)
  expect(await twins.actual(sql)).toEqual(expected)
}

test.for(
  Object.entries({
    constants: `select ${DOCUMENTS.map(text => `'${text}'::jsonb`).join()}, '{1,"[2]"}'::jsonb[]`,
    'a long constant': `select '${JSON.stringify(Array.from({ length: 70 }, (_, at) => (at % 3 ? at : 'x')))}'::jsonb`,
    'no arguments': `select json_build_object(), jsonb_build_object(), json_build_array(), json_agg(id), jsonb_object_agg(id, id) from users where false`,
    'NULL constants': `select data::jsonb -> null::text, data::json #> null, data::jsonb @> null, data::jsonb ? null, data::jsonb || null, null::jsonb ->> name from users`,
    Drizzle: `select o.data from users u left join lateral (select coalesce(json_agg(json_build_array(id, price)), '[]'::json) as data
      from (select * from orders where buyer = u.id order by id desc limit 5) o) o on true order by u.id`,
    Kysely: `select (select coalesce(json_agg(agg), '[]') from (select id, price from orders where buyer = u.id order by id) agg),
      (select to_json(obj) from (select u.name, price from orders where id = u.id + 1) obj) from users u order by id`,
    Prisma: `select jsonb_build_object('name', name, 'id', id, 'orders', (select coalesce(jsonb_agg(to_jsonb(o) order by id), '[]')
      from orders o where buyer = u.id)) || jsonb_build_object('é', data::json) from users u order by id`,
    Django: `select (data::jsonb -> 'n') = '7.5', (data::jsonb -> 'n') > '5', (data::jsonb #> array['o', 'k']) in ('"v"', '1'), (data::jsonb -> 'o') is null from users`,
    'whole rows': `select json_agg(o order by u.id, o.id), json_agg(distinct u.name), array_to_json(array_agg(u order by u.id)) from users u left join orders o on buyer = u.id`,
    groups: `select data::jsonb -> 'o' ->> 'k', sum((data::jsonb -> 'n')::numeric(5, 1)) from users group by 1 order by 1`,
    'grouped arguments': `select json_build_object(coalesce(name, ''), max(name), 'n', data::jsonb -> 'n') from users group by name, data order by name`,
    'rows in FROM': `select id, tag, e.* from users, jsonb_array_elements_text(data::jsonb -> 'tags') tag, json_each(data::json) e order by 1, 2, 3`,
    'subqueries as arguments': `select (select min(data) from users)::jsonb ->> (select 'n'), to_json((select min(name) from users))`,
    'casts between both types': `select data::json::jsonb::json, data::jsonb::text from users`,
  }),
)('PostgreSQL has the same answer for %s', ([, sql]) => expectSame(sql))

test('a time has the offset of the session', async ({ onTestFinished }) => {
  onTestFinished(() => twins.setTimeZone('UTC'))
  await twins.setTimeZone('Asia/Kolkata')
  await expectSame(`select json_build_array('2024-01-01 00:00Z'::timestamptz, 'infinity'::timestamp)`)
})

test.for([
  `('price'::text) value price, 'id' value json_object('n': id returning jsonb) returning jsonb`,
  `'price': price, id: null, 'a': 'x', 'a': '[1,  2]' format json`,
  `'price': price, 'a': '[1,  2]'::text::jsonb`,
  `'price': price returning jsonb format json`,
  `'price': price returning text`,
  `'price': price, 'a': to_jsonb(id) returning text`,
  '',
])('JSON_OBJECT(%s) builds an object', async members => {
  await expectSame(`select json_object(${members}) from orders order by id`)
})

test.for([
  ['ABSENT ON NULL', `json_object('a': price absent on null)`],
  ['WITH UNIQUE KEYS', `json_object('a': price with unique keys)`],
  ['JSON_ARRAY', 'json_array(price)'],
  ['JSON_ARRAY', 'json_array(select 1)'],
  ['JSON_OBJECTAGG', 'json_objectagg(id: price)'],
  ['JSON_ARRAYAGG', 'json_arrayagg(price)'],
  ['JSON()', `json('1')`],
  ['JSON_SCALAR', 'json_scalar(price)'],
  ['JSON_SERIALIZE', `json_serialize('1')`],
])('%s is refused by name in %s', async ([name, expression]) => {
  expect(await twins.actual(`select ${expression} from orders`)).toEqual({
    sqlstate: '0A000',
    message: expect.stringContaining(`${name} is not supported`),
  })
})

test('jsonb, keys and paths can be parameters', async () => {
  const sql = 'select data::jsonb ->> $1, data::json #>> $2 from users where data::jsonb @> $3'
  expect(await twins.actual(sql, ['n', '{tags,1}', '{"tags":["y"]}'])).toEqual([['5', 'y']])
})

test('documents of many sizes and depths are read side by side', async () => {
  const documentOf = (n: number): string => {
    if (n < DOCUMENTS.length) return DOCUMENTS[n]!
    const [a, b] = [documentOf(n >> 2), documentOf(n % 7)]
    return n % 3 === 0 ? `[${a},${b}]` : `{"k${n % 11}":${a},"k1":${b}}`
  }
  const rows = Array.from({ length: 2100 }, (_, n) => `(${n}, '${documentOf(n)}')`)
  await twins.create('documents', 'id INT, body VARCHAR', rows.join())
  await expectSame(`select body::jsonb, body::json #>> '{k2,0}' from documents order by id`)
})

const nested = (depth: number) => `'${'['.repeat(depth)}1${']'.repeat(depth)}'::text`

test.for([
  ['levels deep', `${nested(21)}::jsonb`, `${nested(20)}::jsonb`],
  ['levels deep', `${nested(22)}::json -> 0`, `${nested(20)}::json -> 0`],
  ['use jsonb', `' 1'::json #> '{}'`, `' 1'::text::jsonb #> '{}'`],
  ['use json', `'1e1000'::text::jsonb`, `'1e1000'::text::json`],
  ['cast it to text', 'count(distinct to_jsonb(price))', 'count(distinct to_jsonb(price)::text)'],
  [
    'round it first',
    'json_build_array(coalesce(price, 0)) ->> 0',
    'json_build_array(round(coalesce(price, 0), 2)) ->> 0',
  ],
] as const)('a refusal says "%s"', async ([words, refused, accepted]) => {
  expect(await twins.actual(`select ${refused} from orders`)).toEqual({
    sqlstate: '0A000',
    message: expect.stringContaining(words),
  })
  await expectSame(`select ${accepted} from orders`)
})
