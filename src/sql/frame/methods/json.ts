import { fromJson, type CastKeyword } from '../compiler/from-text.ts'
import { castShape } from '../tree/shape.ts'
import { keyword, parameter, sql, type Sql, type Term } from '../tree/sql.ts'
import { checkArgument, flagOption } from './arguments.ts'
import { typeArgument } from './casts.ts'
import { returning, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

/** A JSONPath that selects one value: `$.user.tags[0]`, or `$."odd name"`. */
const SINGLE_PATH = /^\$(?:\.[^.["*]+|\."(?:[^"\\]|\\.)*"|\[-?\d+\])*$/

export const JSON_METHODS = {
  jsonValue(name, self, path, options) {
    const expected = "the path of one value, such as '$.user.tags[0]' (parseJson() reads lists)"
    checkArgument(typeof path === 'string' && SINGLE_PATH.test(path), name, expected, path)
    const cast = castOption(name, options)
    return returning('text', text => sql`json_extract_string(${asJson(text, cast)}, ${parameter(path)})`)(
      name,
      self,
    )
  },
  parseJson(name, self, given, options) {
    const type = typeArgument(name, given)
    const cast = castOption(name, options)
    return callNode(name, [nodeOf(self)], ([text], { isZoned }) => ({
      sql: fromJson(asJson(text!, cast), type, { way: 'parseJson', cast, isZoned }),
      shape: castShape(type),
    }))
  },
} satisfies Methods

function castOption(method: string, options: unknown): CastKeyword {
  return flagOption(method, 'orNull', options) ? 'TRY_CAST' : 'CAST'
}

function asJson(text: Term, cast: CastKeyword): Sql {
  return sql`${keyword(cast)}(${text} AS JSON)`
}
