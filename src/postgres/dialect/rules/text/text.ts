import { storedOperands } from '../../values/source-types.ts'
import { cast, Value } from '../../values/value.ts'
import { COMPARISON_OPERATORS } from '../comparisons.ts'
import { exactText } from '../number-casts.ts'
import { aggregateRule, directRule, infix, renamed, rule, type Rule } from '../rule.ts'
import { byteaOfText, decoded, encoded, inUtf8, uuidOfText } from './encodings.ts'
import { formatted, quoted } from './format.ts'
import { like, similarToRegex, withBackslashes } from './like.ts'
import { numberOfText, numberText } from './number-formats.ts'
import { firstGroups, firstMatch, hasMatch, matchCount, matchRows, replaced, split } from './regexes.ts'
import {
  capitalized,
  character,
  concatenated,
  converted,
  declaredLength,
  inCase,
  overlaid,
  padded,
  paddedExtreme,
  repeated,
  reversed,
  splitPart,
  substring,
  unpadded,
} from './strings.ts'

export const TEXT: readonly Rule[] = [
  // Casts. A char(n) is held with its padding.
  rule('output', 'text | bpchar', (_, a) => a.sql),
  rule('text varchar bpchar name', 'text | bpchar', converted),
  rule('varchar', 'text int4 bool', (_, a, modifier) => `left(${a}, ${declaredLength(modifier)})`),
  rule('bpchar', 'bpchar int4 bool', (_, a, modifier) => `rpad(${a}, ${declaredLength(modifier)}, ' ')`),
  rule(
    COMPARISON_OPERATORS.join(' '),
    'bpchar bpchar',
    ({ name }, a, b) => `(${(storedOperands(name, [a, b]) ?? [a, b].map(unpadded)).join(` ${name} `)})`,
  ),
  aggregateRule('min max', 'bpchar', paddedExtreme),

  // Strings
  directRule(
    '||',
    'text sortable | sortable text | text json | json text | text jsonb | jsonb text',
    concatenated,
  ),
  directRule('concat', 'any ...', (call, ...args) =>
    call.apply('concat', ...args.map(each => exactText(call, each))),
  ),
  directRule('concat_ws', 'text any ...', (call, ...args) =>
    call.apply('concat_ws', ...args.map(each => exactText(call, each))),
  ),
  rule('format', 'text ...', formatted),
  rule('quote_literal', 'text', (_, a) => quoted(a)),
  rule('quote_nullable', 'text', (_, a) => `coalesce(${quoted(a)}, 'NULL')`),
  rule('length char_length character_length', 'text | bpchar', (_, a) => `length(${unpadded(a)})`),
  rule('octet_length', 'text | bpchar', renamed('strlen')),
  rule('bit_length', 'text', (_, a) => `8 * strlen(${a})`),
  rule('lower', 'text', (_, a) => inCase('lower', a)),
  rule('upper', 'text', (_, a) => inCase('upper', a)),
  rule('initcap', 'text', (_, a) => capitalized(a)),
  rule('btrim ltrim rtrim', 'text | text text', ({ name, apply }, a, characters) =>
    apply(name === 'btrim' ? 'trim' : name, a, characters ?? `' '`),
  ),
  rule('lpad rpad', 'text int4 | text int4 text', padded),
  rule('left right', 'text int4'),
  rule('substr substring', 'text int4 | text int4 int4', (_, a, from, count) => substring(a, from, count)),
  rule('overlay', 'text text int4 | text text int4 int4', overlaid),
  rule('split_part', 'text text int4', splitPart),
  rule('strpos position', 'text text', renamed('strpos')),
  rule('starts_with ^@', 'text text', renamed('starts_with')),
  rule('replace translate', 'text text text'),
  rule('repeat', 'text int4', repeated),
  rule('reverse', 'text', (_, a) => reversed(a)),
  rule('ascii', 'text'),
  rule('chr', 'int4', (_, code) => character(code)),

  // Patterns
  rule('~~ !~~ ~~* !~~*', 'text text | bpchar text', like),
  rule('like_escape', 'text text', withBackslashes),
  rule('similar_to_escape', 'text | text text', similarToRegex),
  directRule('~ !~ ~* !~*', 'text text | bpchar text', hasMatch),
  directRule('regexp_like', 'text text | text text text', hasMatch),
  directRule('substring', 'text text', firstMatch(1)),
  directRule('regexp_substr', 'text text', firstMatch(0)),
  directRule('regexp_count', 'text text', matchCount),
  rule('regexp_match', 'text text | text text text', firstGroups),
  rule('regexp_matches', 'text text | text text text', matchRows),
  rule('regexp_replace', 'text text text | text text text text', replaced),
  directRule('regexp_split_to_array regexp_split_to_table', 'text text | text text text', split),

  // Numbers
  directRule('to_char', 'number text', numberText),
  rule('to_number', 'text text', numberOfText),
  rule(
    'to_hex',
    'int4 | int8',
    (_, a) => `right(lower(hex(${cast(a, 'int8')})), ${a.type === 'int4' ? 8 : 16})`,
  ),

  // Bytes and UUIDs
  rule('output', 'bytea', (_, a) => String.raw`('\x' || lower(hex(${a})))`),
  rule('::bytea', 'text', (_, a) => byteaOfText(a)),
  rule('||', 'bytea bytea', infix),
  rule('length octet_length', 'bytea', renamed('octet_length')),
  rule('encode', 'bytea text', encoded),
  rule('decode', 'text text', decoded),
  rule('convert_to', 'text text', inUtf8('encode')),
  rule('convert_from', 'bytea text', inUtf8('decode')),
  rule('md5', 'text | bytea'),
  rule('sha256', 'bytea', (_, a) => `unhex(sha256(${a}))`),
  rule('output', 'uuid', (_, a) => cast(a, 'text')),
  rule('::uuid', 'text', (_, a) => uuidOfText(a)),
  rule('gen_random_uuid uuidv4', '', () => new Value('gen_random_uuid()', 'uuid', { isVolatile: true })),
]
