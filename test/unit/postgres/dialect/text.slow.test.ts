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
const UUID = 'A0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'

/** No column has the type char(n), so it has no edge values. */
const PADDED_HINTS: Hints = Object.fromEntries(
  RULES['Text']!.flatMap(({ names, signatures }) =>
    signatures
      .filter(([first]) => first === 'bpchar')
      .map(signature => [
        names.map(name => `${name}(${signature.join(' ')})`).join(', '),
        { args: { 0: PADDED, ...(signature[1] === 'bpchar' && { 1: PADDED }) } },
      ]),
  ),
)

testRules(twins, RULES['Text']!, {
  ...PADDED_HINTS,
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
