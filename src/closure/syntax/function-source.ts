import {
  parse,
  parseExpressionAt,
  tokenizer,
  tokTypes,
  type AnyNode,
  type ArrowFunctionExpression,
  type Class,
  type ClassExpression,
  type Expression,
  type FunctionExpression,
  type Options,
  type Program,
  type Property,
} from 'acorn'
import { succeeds } from '../../base/fallbacks.ts'
import { setBounded } from '../../base/maps.ts'
import { closureLimits } from '../config.ts'
import { freeVariables, type FreeVariables } from './free-variables.ts'
import { sitesOf } from './sites.ts'

/** What capture and deserialization need to know from a function's text. It depends on nothing else, so is cached. */
export interface FunctionSource {
  /** The source. In a class, static state that is serialized as values is blanked out, preserving line breaks. */
  text: string
  form: 'expression' | 'method'
  type: 'arrow' | 'function' | 'generator' | 'class' | 'method'
  /** The text itself names the function. */
  named: boolean
  free: FreeVariables
  /** The name after `extends`. Its value is read from the class's prototype, whatever the expression was. */
  superclass: string | undefined
  /** The offset of V8's [[FunctionLocation]] in the source. */
  anchor: number
  /** The static private fields, each with the public name that it has in `text`, so that its value can be set. One that `in` tests has none. */
  privateStatics: ReadonlyMap<string, string | undefined>
  /** The methods and accessors of a class, and the static fields that stay in its text because they are functions. */
  members: readonly ClassMember[]
}

export interface ClassMember {
  isStatic: boolean
  /** Undefined when it is computed. */
  key: string | undefined
  /** Ends with the member function's `toString()`. */
  text: string
}

const options: Options = {
  ecmaVersion: 'latest',
  // Rebuilt functions are strict; as a module, import.meta parses and can be refused by name.
  sourceType: 'module',
  checkPrivateFields: false,
  ranges: true,
}

const parsed = new Map<string, FunctionSource>()

/** @throws SyntaxError unless the text is a function, class or method that is valid in strict mode */
export function functionSource(text: string): FunctionSource {
  const known = parsed.get(text)
  if (known !== undefined) return known
  const source = analyse(text)
  setBounded(parsed, text, source, closureLimits.parsedTextsMax)
  return source
}

/** Parses a function or method; undefined for a class. @throws SyntaxError */
export function functionNode(text: string): ArrowFunctionExpression | FunctionExpression | undefined {
  const expression = parseExpression(text)
  if (expression?.type === 'ClassExpression') return undefined
  if (expression?.type === 'FunctionExpression' || expression?.type === 'ArrowFunctionExpression')
    return expression
  const method = parseMethod(text)
  return method.value.type === 'FunctionExpression' ? method.value : undefined
}

/** Parses a class, with its static state; undefined for a function or method. @throws SyntaxError */
export function classNode(text: string): ClassExpression | undefined {
  const expression = parseExpression(text)
  return expression?.type === 'ClassExpression' ? expression : undefined
}

/** A program that consists of the function alone, for analyses of whole programs. */
export function functionProgram({ text, form }: FunctionSource): Program {
  return parse(form === 'method' ? `({${text}})` : `(${text})`, options)
}

function analyse(text: string): FunctionSource {
  const expression = parseExpression(text)
  if (expression?.type === 'ClassExpression') return analyseClass(text, expression)
  if (expression !== undefined) {
    const arrow = expression.type === 'ArrowFunctionExpression'
    const generator = 'generator' in expression && expression.generator
    return {
      ...ordinary,
      text,
      form: 'expression',
      type: arrow ? 'arrow' : generator ? 'generator' : 'function',
      named: 'id' in expression && expression.id !== null,
      free: freeVariables(expression),
      anchor: arrow ? 0 : parenthesis(text, 'id' in expression ? (expression.id?.end ?? 0) : 0),
    }
  }
  return analyseMethod(text)
}

const ordinary = {
  superclass: undefined,
  privateStatics: new Map<string, string>(),
  members: [],
}

/** Parses the text as one whole function or class expression; undefined when it must be a method. */
function parseExpression(text: string): Expression | undefined {
  let node: Expression
  try {
    node = parseExpressionAt(text, 0, options)
  } catch (error) {
    if (/^(async\s+)?function|^class|=>/.test(text) && !isMethod(text)) throw error
    return undefined
  }
  const whole = node.end === text.length
  const type = node.type
  if (!whole) return undefined
  if (type === 'FunctionExpression' || type === 'ArrowFunctionExpression' || type === 'ClassExpression')
    return node
  return undefined
}

function isMethod(text: string): boolean {
  return succeeds(() => parseMethod(text))
}

const METHOD_PREFIX = '({'

function parseMethod(text: string): Property {
  const node = parseExpressionAt(`${METHOD_PREFIX}${text}})`, 0, options)
  const property = node.type === 'ObjectExpression' ? node.properties[0] : undefined
  if (property?.type !== 'Property') throw new SyntaxError('not a function, class or method')
  return property
}

function analyseMethod(text: string): FunctionSource {
  const property = parseMethod(text)
  let shipped = text
  if (property.computed) {
    // The computed key belongs to the enclosing scope. A standalone method can have any name.
    const start = text.indexOf('[')
    const keyEnd = property.key.end - METHOD_PREFIX.length
    const end = text.indexOf(']', keyEnd) + 1
    shipped = `${text.slice(0, start)}_${blank(text.slice(start + 1, end))}${text.slice(end)}`
  }
  return {
    ...ordinary,
    text: shipped,
    form: 'method',
    type: 'method',
    named: true,
    free: methodVariables(property),
    anchor: property.value.start - METHOD_PREFIX.length,
  }
}

/** Finds the free variables of a method, with offsets in the method's own text. */
function methodVariables(property: Property): FreeVariables {
  const free = freeVariables(property.value)
  for (const each of free.dynamicImports) each.start -= METHOD_PREFIX.length
  for (const { mentions } of free.uses.values()) for (const each of mentions) each.end -= METHOD_PREFIX.length
  return free
}

/** A letter that no program uses. It takes the place of `#`, so that all positions stay. */
export const FORMER_HASH = '\u01c2'

function analyseClass(text: string, node: ClassExpression): FunctionSource {
  const members = node.body.body
  const privateStatics = new Map<string, string | undefined>()
  for (const member of members)
    if (member.type === 'PropertyDefinition' && member.static && member.key.type === 'PrivateIdentifier')
      privateStatics.set(`#${member.key.name}`, FORMER_HASH + member.key.name)
  const sites = privateStatics.size > 0 ? sitesOf(node) : []
  for (const { node: each, parent } of sites)
    if (
      each.type === 'PrivateIdentifier' &&
      parent?.node.type === 'BinaryExpression' &&
      privateStatics.has(`#${each.name}`)
    )
      privateStatics.set(`#${each.name}`, undefined)
  let shipped = text
  for (const { node: each } of sites)
    if (each.type === 'PrivateIdentifier' && privateStatics.get(`#${each.name}`) !== undefined)
      shipped = shipped.slice(0, each.start) + FORMER_HASH + shipped.slice(each.start + 1)
  node.body.body = members.filter(member => {
    const isPrivate = member.type !== 'StaticBlock' && member.key.type === 'PrivateIdentifier'
    if (member.type !== 'StaticBlock' && !member.static) return true
    if (member.type === 'MethodDefinition') return true
    if (member.type === 'PropertyDefinition') {
      if (isPrivate) return true
      if (isFunction(member.value) && !member.computed && member.key.type === 'Identifier') return true
    }
    // Its effect is shipped as values: running it again on another peer could open, count or register twice.
    shipped =
      shipped.slice(0, member.start) + blank(text.slice(member.start, member.end)) + shipped.slice(member.end)
    return false
  })
  const superclass = superclassName(text, node)
  if (superclass !== undefined && node.superClass) {
    const { start, end } = node.superClass
    shipped =
      shipped.slice(0, start) +
      superclass +
      blank(text.slice(start + superclass.length, end)) +
      shipped.slice(end)
    // Methods rarely refer to the superclass by name, so V8 usually retains no variable for it.
    node.superClass = null
  }
  const own = members.find(member => member.type === 'MethodDefinition' && member.kind === 'constructor')
  return {
    text: shipped,
    form: 'expression',
    type: 'class',
    named: node.id !== null && node.id !== undefined,
    free: freeVariables(node),
    superclass,
    anchor: own?.type === 'MethodDefinition' ? own.value.start : 0,
    privateStatics,
    members: node.body.body.flatMap(member => classMember(text, member)),
  }
}

function classMember(text: string, member: Class['body']['body'][number]): ClassMember[] {
  if (member.type === 'StaticBlock' || member.key.type === 'PrivateIdentifier') return []
  const { static: isStatic, computed, key: named } = member
  const literal = named.type === 'Literal' ? String(named.value) : undefined
  const key = !computed && named.type === 'Identifier' ? named.name : literal
  if (member.type === 'PropertyDefinition')
    return isStatic && member.value
      ? [{ isStatic, key, text: text.slice(member.value.start, member.value.end) }]
      : []
  return member.kind === 'constructor' ? [] : [{ isStatic, key, text: text.slice(member.start, member.end) }]
}

/** Returns the name of the superclass, or a short unused name if it is an expression. */
function superclassName(text: string, { superClass }: Class): string | undefined {
  if (superClass?.type === 'Identifier') return superClass.name
  if (!superClass || superClass.type === 'Literal') return undefined
  const names = 'abcdefghijklmnopqrstuvwxyz'.split('').map(letter => `$${letter}`)
  return names.find(name => !text.includes(name))
}

function isFunction(node: AnyNode | null | undefined): boolean {
  const type = node?.type
  return type === 'FunctionExpression' || type === 'ArrowFunctionExpression' || type === 'ClassExpression'
}

function blank(text: string): string {
  return text.replace(/[^\n\r\u2028\u2029]/g, ' ')
}

/** Finds the offset of the first `(` that is not in a comment. */
function parenthesis(text: string, from: number): number {
  for (const token of tokenizer(text.slice(from), options)) {
    if (token.type === tokTypes.parenL) return from + token.start
  }
  return 0
}
