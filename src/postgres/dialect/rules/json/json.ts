import { reusing } from '../../values/variables.ts'
import { aggregateRule, directRule, rule, type Rule } from '../rule.ts'
import { aggregateArray, aggregateObject, buildArray, building, buildObject, toJson } from './building.ts'
import { comparable, contains, keysOrStrings, ordered } from './matching.ts'
import { jsonbOf } from './normal-form.ts'
import {
  arrayElements,
  arrayLength,
  byIndex,
  byKey,
  byPath,
  byPathArray,
  castScalar,
  concatenated,
  objectEntries,
  objectKeys,
  raw,
} from './reading.ts'
import { typeOf, validated } from './syntax.ts'

export const JSON_RULES: readonly Rule[] = [
  // Casts
  directRule('output', 'json | jsonb', (_, a) => a.sql),
  rule('::json', 'text', (_, text) => validated(text)),
  directRule('::jsonb', 'text', (_, text) => jsonbOf(reusing([text], validated))),
  directRule('bool int2 int4 int8 float4 float8 numeric', 'jsonb', castScalar),

  // Building
  directRule('to_json to_jsonb', 'any', building(toJson)),
  directRule('row_to_json', 'record', building(toJson)),
  directRule('array_to_json', 'array', building(toJson)),
  directRule('json_build_object jsonb_build_object', '...', building(buildObject)),
  directRule('json_build_array jsonb_build_array', '...', building(buildArray)),
  aggregateRule('json_agg jsonb_agg', 'any', building(aggregateArray)),
  aggregateRule('json_object_agg jsonb_object_agg', 'any any', building(aggregateObject)),
  rule('||', 'jsonb jsonb', building(concatenated)),

  // Reading
  directRule('-> ->>', 'json text | jsonb text', byKey),
  directRule('-> ->>', 'json int4 | jsonb int4', byIndex),
  directRule('#> #>>', 'json _text | jsonb _text', byPathArray),
  directRule('json_extract_path json_extract_path_text', 'json ...', byPath),
  directRule('jsonb_extract_path jsonb_extract_path_text []', 'jsonb ...', byPath),
  ...['json', 'jsonb'].flatMap(type => [
    directRule(`${type}_typeof`, type, (_, a) => typeOf(raw(a))),
    directRule(`${type}_array_length`, type, arrayLength),
    directRule(`${type}_array_elements ${type}_array_elements_text`, type, arrayElements),
    directRule(`${type}_each ${type}_each_text`, type, objectEntries),
    directRule(`${type}_object_keys`, type, objectKeys),
  ]),

  // Comparisons and searches
  directRule('= <>', 'jsonb jsonb', ({ name }, a, b) => `(${comparable(a)} ${name} ${comparable(b)})`),
  rule('< <= > >=', 'jsonb jsonb', ordered),
  directRule('@>', 'jsonb jsonb', (_, a, b) => contains(a, b)),
  directRule('<@', 'jsonb jsonb', (_, a, b) => contains(b, a)),
  rule(
    '? jsonb_exists',
    'jsonb text',
    (_, a, key) => `list_has_any(${keysOrStrings(a)}, CASE WHEN ${key} IS NOT NULL THEN [${key}] END)`,
  ),
  directRule('?|', 'jsonb _text', (_, a, keys) => `list_has_any(${keysOrStrings(a)}, ${keys})`),
  directRule('?&', 'jsonb _text', (_, a, keys) => `list_has_all(${keysOrStrings(a)}, ${keys})`),
]
