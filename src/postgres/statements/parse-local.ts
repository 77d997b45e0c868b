import { isWord } from '../../sql/parser/text/tokens.ts'
import { SESSION_FUNCTIONS, type LocalItem, type Operand } from './statement.ts'
import { isIdentifier, type TokenReader } from './token-reader.ts'

const ITEMS_MAX = 100
/** SQL calls these without parentheses. */
const KEYWORDS = ['current_schema', 'current_user', 'session_user']

/** The items of a SELECT that has only small integers and session functions. Undefined for any other. */
export function parseLocalSelect(reader: TokenReader): LocalItem[] | undefined {
  const items: LocalItem[] = []
  if (!reader.accept('select')) return undefined
  do {
    const item = parseItem(reader)
    if (item === undefined || items.length === ITEMS_MAX) return undefined
    const hasAlias = reader.accept('as')
    if (hasAlias && !isIdentifier(reader.next)) return undefined
    items.push(hasAlias ? { ...item, name: reader.take().value } : item)
  } while (reader.accept(','))
  return reader.next === undefined ? items : undefined
}

function parseItem(reader: TokenReader): LocalItem | undefined {
  reader.accept('pg_catalog', '.')
  if (reader.next?.kind !== 'word') return undefined
  const name = reader.take().value
  if (/^\d{1,9}$/.test(name)) return { name: '?column?', call: 'integer', operands: [String(Number(name))] }
  if (!isSessionFunction(name)) return undefined
  if (!reader.accept('(')) return KEYWORDS.includes(name) ? { name, call: name, operands: [] } : undefined
  const operands: Operand[] = []
  while (operands.length < SESSION_FUNCTIONS[name]) {
    const operand = operands.length === 0 || reader.accept(',') ? parseOperand(reader) : undefined
    if (operand === undefined) return undefined
    operands.push(operand)
  }
  return reader.accept(')') ? { name, call: name, operands } : undefined
}

function parseOperand(reader: TokenReader): Operand | undefined {
  const { next } = reader
  if (next?.kind === 'text' || isWord(next, 'true', 'false')) return reader.constant()
  const isParameter = next?.kind === 'parameter' && /^\$[1-9]\d?$/.test(next.value)
  return isParameter ? { parameter: Number(reader.take().value.slice(1)) - 1 } : undefined
}

function isSessionFunction(name: string): name is keyof typeof SESSION_FUNCTIONS {
  return Object.hasOwn(SESSION_FUNCTIONS, name)
}
