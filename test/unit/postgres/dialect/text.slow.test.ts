import { describe, expect, test } from 'vitest'
import { RULES } from '../../../../src/postgres/dialect/rules/rules.ts'
import { literal } from '../../../../src/sql/duckdb/sql-text.ts'
import { samples } from '../../../support/postgres/dialect/edge-values.ts'
import { testRules, type Hints } from '../../../support/postgres/dialect/rule-tests.ts'
import { useTwins } from '../../../support/postgres/dialect/twins.ts'

const twins = useTwins()

const constants = (texts: string) => texts.split(/\s+/).map(literal)
const texts = (list: string) => samples('VARCHAR', ['', ...list.split(/\s+/)])

const SMALL = samples('INTEGER', '0 1 -1 2 -3 9')
const PADDED = samples('VARCHAR', ['', 'a', 'a ', ' é', 'a\n', 'abcd'], column => `${column}::bpchar`)
const JSONS = samples('JSON', '1 [true]')
const ENCODINGS = constants('hex BASE64 escape')
const REGEXES = constants(String.raw`a.b ([ab])(,)? \w+ \s|,+ [^a]$`)
const FLAGS = constants('i n')
const UUID = 'A0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'

/** No column has the type char(n), so it has no edge values. */
const PADDED_HINTS: Hints = Object.fromEntries(
  RULES['Text']!.flatMap(({ names, signatures }) =>
    signatures
      .filter(([first]) => first === 'bpchar')
      .map(signature => [
        names.map(name => `${name}(${signature.join(' ')})`).join(', '),
        {
          args: {
            0: PADDED,
            ...(names.includes('~') && { 1: REGEXES }),
            ...(signature[1] === 'bpchar' && { 1: PADDED }),
          },
        },
      ]),
  ),
)

testRules(twins, RULES['Text']!, {
  ...PADDED_HINTS,
  // Of equal values with different padding, either may be returned.
  'min(bpchar), max(bpchar)': {
    args: { 0: samples('VARCHAR', ['a ', 'a\t', '', 'b  '], a => `${a}::bpchar`) },
  },
  'varchar(text int4 bool)': { args: { 1: ['1', '3'], 2: ['true'] }, write: (a, n) => `${a}::varchar(${n})` },
  'bpchar(bpchar int4 bool)': {
    args: { 0: PADDED, 1: ['1', '3'], 2: ['true'] },
    write: (a, n) => `${a}::char(${n})`,
  },
  '||(text jsonb)': { args: { 1: JSONS } },
  '||(jsonb text)': { args: { 0: JSONS } },
  format: { args: { 0: constants('%s <%L>%% %3s|%1$-4s| %s%s') } },
  // PGlite's C library has a capital ß, unlike those of servers.
  'upper, initcap': { args: { 0: samples('VARCHAR', ['', 'éA bÉ', "o'neil_mc-1st", ' 😀x', 'σας ıi']) } },
  'lpad, rpad, repeat, right': { args: { 1: SMALL } },
  reverse: { args: { 0: texts('ab e\u0301😀') } },
  '~~(text text), !~~(text text), ~~*(text text), !~~*(text text)': {
    args: { 1: texts(String.raw`% _ a% %B% ___ %___ %É_ß a_b %\_% %\% %\\% \a`) },
  },
  '~, !~, ~*, !~*, substring(text text), regexp_like, regexp_substr, regexp_count, regexp_match, regexp_split_to_array, regexp_split_to_table':
    { args: { 1: REGEXES, 2: FLAGS } },
  regexp_matches: { args: { 1: REGEXES, 2: constants('g i') } },
  regexp_replace: { args: { 1: REGEXES, 3: constants('gi') } },
  similar_to_escape: {
    args: { 0: constants(String.raw`%(a|b)_+ [%_]^.$ []%][^[:digit:]_]% #%\%`), 1: constants('#') },
  },
  to_char: { args: { 1: constants('999 FM9,999,990.00 9.9') } },
  to_number: {
    args: {
      0: texts('0 7 -12 +3 1,234 12,345 123,456 1234.5 0.25 $1,234.50 1.239 12345678901'),
      1: constants('99999999 999,999.99 L9G999G999D99'),
    },
    write: (a, format) => `round(to_number(${a}, ${format}), 4)`,
  },
  like_escape: { args: { 1: [`''`, ...constants(String.raw`\ , ' é . ab`)] } },
  encode: {
    args: {
      0: samples('BLOB', ['', '\\x00', '\\xff', '\\x5c', ...[1, 56, 57, 120].map(n => 'a'.repeat(n))]),
      1: ENCODINGS,
    },
  },
  decode: {
    args: { 0: samples('VARCHAR', ['', 'aB', 'a b', '00 ff', 'abc', 'YQ==', 'YW\nI=', 'é']), 1: ENCODINGS },
  },
  'convert_to, convert_from': { args: { 1: constants('UTF8 utf-8') } },
  '::bytea': { args: { 0: texts(String.raw`é \x \x0aFF \x0 \xzz \001`) } },
  '::uuid': { args: { 0: texts(`${UUID} {${UUID}} {${UUID} -${UUID} ${UUID.replaceAll('-', '')}`) } },
  gen_random_uuid: { write: () => 'length(gen_random_uuid()::text)', isVolatile: true },
  uuidv4: { write: () => 'length(uuidv4()::text)', isVolatile: true },
})

/** @param values Those of the column x. @returns The expressions that are refused. */
async function compare(type: string, values: string[], expressions: string[]) {
  await twins.create(
    'cases',
    `n INT, x ${type}`,
    [...values, null].map((each, n) => `(${n}, ${literal(each)})`).join(),
  )
  const refused = []
  for (const expression of expressions) {
    const query = `SELECT x, ${expression} FROM cases ORDER BY n`
    const actual = await twins.actual(query)
    const expected = await twins.expected(query)
    if (!Array.isArray(actual) && actual.sqlstate === '0A000') refused.push(expression)
    else
      expect
        .soft(actual, expression)
        .toMatchObject(Array.isArray(expected) ? expected : { sqlstate: expected.sqlstate })
  }
  return refused
}

const LINES = [
  '',
  'AB',
  ' Éa  b\u2003',
  'a\nb\n',
  'https://www.x.org/p?q=1',
  'o@b.c (1.50) (x)',
  'caté cat_',
  'a cat',
  'हिंदी ٣ €',
  '\u212a]-\\',
]

describe('explicit cases', () => {
  test('regular expressions match, capture and fail as in PostgreSQL', async () => {
    const patterns =
      constants(String.raw`A(Z)? (Z*) ^\s+|\s+$ ^https?://(?:www\.)?([^/]+)/.*$ \((.*?)\) (\d+(\.\d+)?) (.*)[@/](.*) (?n)^b$ (?i)[j-lé]
      [[:alpha:]]+ [[:punct:]]+ [[:upper:]] [\W_]+ []\\-]+ \x41|\u00e9 \Aa.b.\Z w{2}|{ (\w+)\.(com|org) ( ) [a a** a{3,2} [b-a] [\w-a]`)
    const calls = patterns.map(
      each =>
        String.raw`x ~ ${each}, regexp_match(x, ${each}), regexp_replace(x, ${each}, '<\1\&\9\\\0>'), regexp_replace(x, ${each}, '', 'g')`,
    )
    const others = String.raw`x ~* '\y(cat|éa)\y'; x ~ '\mb|\d+\M'; x ~ NULL; x ~ ''; x ~ ANY ('{^a,B}'); x NOT SIMILAR TO '%(cat|B)'; regexp_split_to_array(x, '')
      ; regexp_replace(x, '^a*', '-', 'g'); (SELECT max(m[1]) FROM regexp_matches(x, '(\w)\w', 'g') m); x LIKE '%' || x || '!_' ESCAPE '!'; x ILIKE '%T\_'
      ; x ILIKE ANY (ARRAY['a%', NULL]); x LIKE NULL; concat(x, NULL, 'a', 1.50, true); substr(x, 2, 3); substr(x, 0, 2); substr(x, 1, -1); lpad(x, 3, '0'); split_part(x, '/', -1)
      ; x || chr(10); x::char(4) IN ('AB', ''); x::char(4) || '|'; x::char(3)::varchar; upper((SELECT 'é')); initcap(max(x) OVER ()); trim(x, NULL)
      ; x ~ 'cat_.'; x ~ 'a.*%'; x ~ 'cat._'; x ~ '^.É'; x ~ '-.?\\$'; x ~ '[[:blank:]]$'; x ~ '^$'; x ~ '.*'`
    expect(await compare('VARCHAR', LINES, [...calls, ...others.split(';')])).toEqual([])
  })

  test('random regular expressions give the same match or are refused', async () => {
    let seed = 1
    const pick = <T>(...items: T[]) => items[(seed = (seed * 48_271) % 2_147_483_647) % items.length]!
    const several = (make: () => string, ...counts: number[]) => Array.from({ length: pick(...counts) }, make)
    const term = (depth: number, lazy: string): string => {
      const atom =
        depth > 0 && pick(true, false, false)
          ? `(${pick('', '', '?:')}${pattern(depth - 1, lazy)})`
          : pick('a', 'b', 'c', '.', '[ab]')
      return atom + pick('', '', '', '{2}', ...['?', '?', '*', '+'].map(each => each + lazy))
    }
    const pattern = (depth: number, lazy: string): string =>
      several(
        () =>
          pick('^', '', '', '', '', '') +
          several(() => term(depth, lazy), 1, 2, 3).join('') +
          pick('$', '', '', '', '', ''),
        1,
        1,
        2,
      ).join('|')
    const inputs = several(
      () => several(() => pick('a', 'a', 'b', 'b', 'c'), 0, 1, 2, 3, 4, 5, 6, 8).join(''),
      100,
    )
    const calls = several(() => pattern(2, pick('', '', '', '?')), 60).flatMap(each => [
      `regexp_match(x, '${each}')`,
      pick(
        `regexp_replace(x, '${each}', '${pick('', '-')}', 'g')`,
        `regexp_split_to_array(x, '${each}')`,
        `regexp_count(x, '${each}')`,
        `x ~ '${each}', x ~* '${each}'`,
      ),
    ])
    expect((await compare('VARCHAR', inputs, calls)).length).toBeLessThan(0.7 * calls.length)
  })

  test('number formats place signs, zeros and separators as in PostgreSQL', async () => {
    const formats = ['9', '000', '9099', '9G999D99', '0,000.0', '90.909', '9.00'].flatMap(digits =>
      ['#', 'S#', '#S', '#MI', '#PR', '$# "fm"%'].map(each => each.replace('#', digits)),
    )
    const calls = formats.flatMap(each => [each, `FM${each}`]).map(each => `to_char(x, '${each}')`)
    expect(
      await compare(
        'DECIMAL(12, 4)',
        '0 -0.0001 0.5 -0.05 1 -10 9.999 120.3 -1234.567 99999 -99999'.split(' '),
        [...calls, `to_char(x / 8, 'fm990.00')`, `to_char(sum(x) OVER (), '9999')`],
      ),
    ).toEqual([])
  })

  test('patterns that are built from parameters are constants', async () => {
    expect(
      await twins.actual(`SELECT 'ab' ~ ('^' || $1), 'a_' LIKE $2 ESCAPE $3`, ['a', '%!_', '!']),
    ).toEqual([['t', 't']])
    expect(await twins.translate(`SELECT 'ab' LIKE upper($1) || '%'`, ['a'])).toContain(`LIKE 'A%')`)
  })

  test('ß has no capital', async () => {
    expect(await twins.actual(`SELECT upper('ßaßẞ'), initcap('ßA')`)).toEqual([['ßAßẞ', 'ßa']])
  })

  test.each([
    [`substring('ab' from 'a|ab')`, 'longer alternatives first', `substring('ab' from 'ab|a')`],
    [`substring('a,bb' from '.*?,b+')`, 'negated class', `substring('a,bb' from '[^,]*,b+')`],
    [`substring('abab' from '((ab)+)')`, '(?:', `substring('abab' from '((?:ab)+)')`],
    [`regexp_replace('ab', 'a*', '-', 'g')`, '+ instead of *', `regexp_replace('ab', 'a+', '-', 'g')`],
    [`to_char(12345.5::float4, '99999.99')`, 'to numeric', `to_char(12345.5::float4::numeric, '99999.99')`],
    [`format('a', count(*))`, 'remove it', `format('a')`],
    [`repeat('a', 64)::name`, 'to text', `repeat('a', 64)::text`],
    [`encode('é', 'escape')`, 'hex', `encode('é', 'hex')`],
    [`'a'::char(2) GROUP BY 1`, 'to text', `'a'::char(2)::text GROUP BY 1`],
  ])('%s is refused with a remedy that works', async (refused, remedy, repaired) => {
    expect(await twins.actual(`SELECT ${refused}`)).toMatchObject({
      sqlstate: '0A000',
      message: expect.stringContaining(remedy),
    })
    expect(await twins.actual(`SELECT ${repaired}`)).toEqual(await twins.expected(`SELECT ${repaired}`))
  })
})
