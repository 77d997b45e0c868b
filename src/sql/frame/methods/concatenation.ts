import { asText } from '../compiler/conversions.ts'
import type { CallNode } from '../compiler/expression-tree.ts'
import { lambda, reusing } from '../tree/lambdas.ts'
import { isList, itemShape } from '../tree/shape.ts'
import { parameter, separated, sql, type Sql, type Term } from '../tree/sql.ts'
import { checkArgument } from './arguments.ts'
import { asList, commonLists } from './lists.ts'
import { returning, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

export const CONCATENATION_METHODS = {
  join(name, self, given) {
    const separator = separatorArgument(name, given)
    const join = (list: Term): Sql =>
      reusing(asList(list), value => {
        const text = joinedElements({ sql: value, shape: list.shape }, separator)
        return sql`(CASE WHEN ${value} IS NOT NULL THEN coalesce(${text}, '') END)`
      })
    return returning('text', join)(name, self)
  },
} satisfies Methods

/** Lists give a list, and anything else a text. */
export function concatNode(parts: readonly unknown[]): CallNode {
  return callNode('concat', parts.map(nodeOf), (terms, context) => {
    if (terms.length === 0) return { sql: sql`('')`, shape: 'text' }
    const typed = terms.filter(({ shape }) => shape !== 'null')
    const areLists = typed.length > 0 && typed.every(({ shape }) => isList(shape))
    if (!areLists) return { sql: sql`(${separated(terms.map(asText), ' || ')})`, shape: 'text' }
    const lists = commonLists('concat', terms, context)
    return { sql: sql`(${separated(lists, ' || ')})`, shape: lists[0]!.shape }
  })
}

export function concatWsNode(given: unknown, parts: readonly unknown[]): CallNode {
  const separator = separatorArgument('concatWs', given)
  checkArgument(parts.length > 0, 'concatWs', 'a separator and at least one value', given)
  return callNode('concatWs', parts.map(nodeOf), terms => {
    const texts = terms.map(term => (isList(term.shape) ? joinedElements(term, separator) : asText(term)))
    return { sql: sql`concat_ws(${separator}, ${separated(texts)})`, shape: 'text' }
  })
}

function separatorArgument(method: string, given: unknown): Sql {
  checkArgument(typeof given === 'string', method, "a separator such as ', '", given)
  return parameter(given)
}

/** Skips NULLs, and is NULL without any other element. */
function joinedElements(list: Term, separator: Sql): Sql {
  const toText = lambda(element => asText({ sql: element, shape: itemShape(list.shape) }))
  return sql`list_aggregate(list_transform(${list}, ${toText}), 'string_agg', ${separator})`
}
