import { refuse } from '../refusal.ts'
import { NODES, type NodeOf } from './nodes.ts'

/** Parses the text that PostgreSQL logs for `debug_print_parse`, such as `{VAR :varno 1 :varattno 2}`. */

const ABSENT = '<>'
/** They begin lists of integers, of OIDs, and sets of bits. */
const LIST_MARKS = new Set(['i', 'o', 'b'])

const LAYOUTS = new Map(
  Object.entries(NODES).map(([name, { read, ignored }]) => [
    name,
    {
      types: new Map<string, string>(Object.entries(read)),
      ignored: new Set(['location', ...ignored.split(/\s+/)]),
    },
  ]),
)

/** The syntax behind the missing nodes that users are likely to meet. */
const SYNTAX: Readonly<Record<string, string>> = {
  TABLESAMPLECLAUSE: 'TABLESAMPLE',
  CTESEARCHCLAUSE: 'SEARCH',
  CTECYCLECLAUSE: 'CYCLE',
  TABLEFUNC: 'JSON_TABLE or XMLTABLE',
  JSONEXPR: 'JSON_VALUE, JSON_QUERY or JSON_EXISTS',
  JSONISPREDICATE: 'IS JSON',
  XMLEXPR: 'XML',
}

/** @throws PostgresError for a node or field that `NODES` lacks */
export function readTree(text: string): NodeOf<'QUERY'> {
  const tree = new TreeReader(text).read('QUERY')
  return isQuery(tree) ? tree : refuse('this statement')
}

/** The reader has checked all fields. */
function isQuery(tree: unknown): tree is NodeOf<'QUERY'> {
  return tree instanceof Object && 'node' in tree && tree.node === 'QUERY'
}

class TreeReader {
  readonly #tokens: string[]
  #at = 0

  constructor(text: string) {
    // PostgreSQL wraps lines at any space, even at an escaped one.
    this.#tokens = text.replaceAll('\n', ' ').match(/[(){}]|(?:\\[^]|[^ (){}])+/g) ?? []
  }

  /** @param type As in `NODES`. */
  read(type: string): unknown {
    if (this.#accept(ABSENT)) return absent(type)
    if (type.endsWith('?')) return this.read(type.slice(0, -1))
    if (type.endsWith('[]')) return this.#list(type.slice(0, -2))
    if (this.#accept('{')) return this.#node(type)
    const token = this.#take()
    if (type === 'string') return token.replace(/^"([^]*)"$/, '$1').replaceAll(/\\([^])/g, '$1')
    if (type === 'boolean' && /^(?:true|false)$/.test(token)) return token === 'true'
    if (type === 'bytes' && this.#accept('['))
      return Buffer.from(this.#until(']', () => Number(this.#take())))
    if ((type === 'number' || type === 'nodeOrNumber') && /^-?\d+$/.test(token)) return Number(token)
    return refuse(`a tree with ${token} as ${type}`)
  }

  #list(itemType: string): unknown[] {
    if (!this.#accept('(')) refuse(`a tree with ${this.#take()} as a list`)
    if (LIST_MARKS.has(this.#tokens[this.#at]!)) this.#at++
    return this.#until(')', () => this.read(itemType))
  }

  #node(expected: string): object {
    const name = this.#take()
    const { types, ignored } = LAYOUTS.get(name) ?? refuse(SYNTAX[name] ?? `the expression ${name}`)
    if (expected !== name && !expected.startsWith('node')) refuse(`a tree with ${name} as ${expected}`)
    const node: Record<string, unknown> = { node: name }
    while (!this.#accept('}')) {
      const field = this.#take().slice(1)
      if (ignored.has(field)) this.#skip()
      else node[field] = this.read(types.get(field) ?? refuse(`the field ${field} of ${name}`))
    }
    for (const [field, type] of types) node[field] ??= absent(type)
    return node
  }

  #skip(): void {
    let depth = 0
    do {
      const token = this.#take()
      if (token === '(' || token === '{') depth++
      else if (token === ')' || token === '}') depth--
    } while (depth > 0)
  }

  #until<Item>(end: string, read: () => Item): Item[] {
    const items: Item[] = []
    while (!this.#accept(end)) items.push(read())
    return items
  }

  #accept(token: string): boolean {
    const isNext = this.#tokens[this.#at] === token
    if (isNext) this.#at++
    return isNext
  }

  #take(): string {
    return this.#tokens[this.#at++] ?? refuse('a tree that ends early')
  }
}

function absent(type: string): [] | undefined {
  if (type.endsWith('[]')) return []
  return type.endsWith('?') ? undefined : refuse(`a tree that lacks a ${type}`)
}
