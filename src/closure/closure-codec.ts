import { messageOf } from '../base/caught-value.ts'
import { ShoalError } from '../base/index.ts'
import { portablePath } from '../base/paths/machine-paths.ts'
import { ClosureReader, ClosureWriter } from './byte-stream.ts'
import type {
  Capture,
  CapturedClosure,
  ClosureLinks,
  FunctionNode,
  Node,
  ObjectParts,
  Primitive,
  Property,
  SourceLocation,
  Value,
} from './closure-graph.ts'
import { packageName } from './packages/package-files.ts'
import type { SymbolValue } from './symbol-value.ts'

/**
 * The binary format of closures in plans: a version, the root and the nodes, with each value as a tag and its content.
 * Closures are identified by hash, so the encoding must be canonical: the output of v8.serialize depends on V8's
 * internal representation, and msgpack loses -0 and lone surrogates.
 *
 * Version 2 adds views, non-enumerable properties, accessors and trailing links. Closures without these use version 1,
 * because the ids of registered classes in stored rows are hashes of these bytes. Version 3 appends *places*: the
 * folders in which the program has its packages.
 */
const VERSION = 3

/** A function's source map is written as a last captured variable of this name. Stored plans contain it. */
const SOURCE_MAP = '$shoalSourceMap'

const PROPERTY = { stringKey: 1, hidden: 2, accessor: 4 } as const

const VALUE_TAGS = [
  'undefined',
  'null',
  'true',
  'false',
  'number',
  'string',
  'bigint',
  'node',
  'global',
  'builtin',
  'symbol',
  'hole',
] as const
const NODE_TAGS = [
  'object',
  'array',
  'map',
  'set',
  'error',
  'native',
  'bytes',
  'prototype-of',
  'bound',
  'function',
  'shared',
  'package',
  'declared',
  'view',
  'imported',
] as const

type ValueTag = (typeof VALUE_TAGS)[number]

type ClosureGraph = Pick<CapturedClosure, 'root' | 'nodes' | 'links'>

export function encodeClosure(closure: ClosureGraph, { withPlaces = true } = {}): Uint8Array {
  const writer = new ClosureWriter()
  const variables = closure.links?.variables ?? []
  const places = withPlaces ? placesOf(closure.nodes) : []
  const version = places.length > 0 ? 3 : variables.length > 0 || closure.nodes.some(needsVersion2) ? 2 : 1
  writer.byte(version)
  writer.count(closure.nodes.length)
  writeValue(writer, closure.root)
  for (const node of closure.nodes) writeNode(writer, withPlaces ? withMapCaptured(node) : node)
  if (version > 1) writer.list(variables, link => link.forEach(count => writer.count(count)))
  if (version > 2)
    writer.list(places, ([id, root, name]) => {
      writer.count(id)
      writer.string(root)
      writer.string(name)
    })
  return writer.copy()
}

function withMapCaptured(node: Node): Node {
  if (node.kind !== 'function' || node.sourceMap === undefined) return node
  const value = { kind: 'primitive', value: node.sourceMap } as const
  return { ...node, captures: [...node.captures, { name: SOURCE_MAP, value, assigned: false, early: false }] }
}

function withMapExtracted(node: Node): Node {
  if (node.kind !== 'function') return node
  const last = node.captures.at(-1)
  if (last?.name !== SOURCE_MAP || last.value.kind !== 'primitive') return node
  return { ...node, captures: node.captures.slice(0, -1), sourceMap: String(last.value.value) }
}

/** @param name For a package node, the file relative to `root`; for a function, the package that it imports. */
type PackagePlace = [node: number, root: string, name: string]

function placesOf(nodes: readonly Node[]): PackagePlace[] {
  const places: PackagePlace[] = []
  for (const [id, node] of nodes.entries()) {
    if (node.kind === 'package' && node.place) places.push([id, node.place.root, node.place.file])
    if (node.kind === 'function') for (const [name, root] of node.roots ?? []) places.push([id, root, name])
  }
  return places
}

function readPlace(reader: ClosureReader, nodes: readonly Node[]): void {
  const node = nodes[reader.count()]
  const root = reader.string()
  const name = reader.string()
  checkPlace(root, name)
  if (node?.kind === 'package') node.place = { root, file: name }
  else if (node?.kind === 'function') (node.roots ??= new Map()).set(name, root)
  else throw new RangeError('a place of no package')
}

/** A worker joins both paths to the directory of the job's shipped packages, which they must not escape. */
function checkPlace(root: string, file: string): void {
  if (!portablePath(root).startsWith('/') || `${root}/${file}`.split(/[\\/]/).includes('..'))
    throw new RangeError(`a package in ${root}/${file}`)
}

function needsVersion2(node: Node): boolean {
  const added =
    node.kind === 'function' && node.prototype?.kind === 'extended' ? node.prototype.parts.properties : []
  const properties = 'properties' in node ? [...node.properties, ...added] : []
  return node.kind === 'view' || properties.some(({ hidden, setter }) => hidden ?? setter)
}

/** The inverse of `encodeClosure`. Warnings are not serialized. @throws BAD_MESSAGE for malformed input */
export function decodeClosure(bytes: Uint8Array): ClosureGraph {
  try {
    const reader = new ClosureReader(bytes)
    const version = reader.byte()
    if (version < 1 || version > VERSION) throw new RangeError(`version ${version} instead of ${VERSION}`)
    const count = reader.count()
    const root = readValue(reader, count)
    const nodes: Node[] = []
    for (let i = 0; i < count; i++) nodes.push(withMapExtracted(readNode(reader, count)))
    const link = (): ClosureLinks['variables'][number] => [reader.count(), reader.count(), reader.count()]
    const variables = version > 1 ? reader.list(link) : []
    if (version > 2) reader.list(() => readPlace(reader, nodes))
    reader.end()
    return variables.length === 0 ? { root, nodes } : { root, nodes, links: { objects: [], variables } }
  } catch (error) {
    throw badClosure(error)
  }
}

export function badClosure(error: unknown): ShoalError<'BAD_MESSAGE'> {
  const reason = messageOf(error)
  return new ShoalError(
    'BAD_MESSAGE',
    { type: 'closure', reason },
    `these bytes are not a closure that can be rebuilt here: ${reason}`,
    { cause: error },
  )
}

function writeValue(writer: ClosureWriter, value: Value): void {
  const tag = (name: ValueTag): void => writer.byte(VALUE_TAGS.indexOf(name))
  switch (value.kind) {
    case 'primitive':
      writePrimitive(writer, value.value, tag)
      return
    case 'node':
      tag('node')
      writer.count(value.id)
      return
    case 'global':
      tag('global')
      writer.list(value.path, name => writer.string(name))
      return
    case 'builtin':
      tag('builtin')
      writer.string(value.module)
      writer.list(value.path, name => writer.string(name))
      return
    case 'symbol':
      tag('symbol')
      writeSymbol(writer, value)
      return
    case 'hole':
      tag('hole')
  }
}

function writePrimitive(writer: ClosureWriter, value: Primitive, tag: (name: ValueTag) => void): void {
  if (typeof value === 'number') {
    tag('number')
    writer.number(value)
  } else if (typeof value === 'string') {
    tag('string')
    writer.string(value)
  } else if (typeof value === 'bigint') {
    tag('bigint')
    writer.string(value.toString(16))
  } else if (typeof value === 'boolean') tag(value ? 'true' : 'false')
  else tag(value === null ? 'null' : 'undefined')
}

function readValue(reader: ClosureReader, nodes: number): Value {
  const tag = VALUE_TAGS[reader.byte()]
  switch (tag) {
    case 'undefined':
      return { kind: 'primitive', value: undefined }
    case 'null':
      return { kind: 'primitive', value: null }
    case 'true':
      return { kind: 'primitive', value: true }
    case 'false':
      return { kind: 'primitive', value: false }
    case 'number':
      return { kind: 'primitive', value: reader.number() }
    case 'string':
      return { kind: 'primitive', value: reader.string() }
    case 'bigint':
      return { kind: 'primitive', value: readBigint(reader) }
    case 'node': {
      const id = reader.count()
      if (id >= nodes) throw new RangeError(`node ${id} of ${nodes}`)
      return { kind: 'node', id }
    }
    case 'global':
      return { kind: 'global', path: reader.list(() => reader.string()) }
    case 'builtin':
      return { kind: 'builtin', module: reader.string(), path: reader.list(() => reader.string()) }
    case 'symbol':
      return readSymbol(reader)
    case 'hole':
      return { kind: 'hole' }
    case undefined:
      break
  }
  throw new RangeError('a value of unknown kind')
}

function readBigint(reader: ClosureReader): bigint {
  const digits = reader.string()
  if (!/^-?[0-9a-f]+$/.test(digits)) throw new RangeError('a bigint without digits')
  return digits.startsWith('-') ? -BigInt(`0x${digits.slice(1)}`) : BigInt(`0x${digits}`)
}

function writeSymbol(writer: ClosureWriter, symbol: SymbolValue): void {
  writer.boolean(symbol.wellKnown)
  writer.string(symbol.key)
}

function readSymbol(reader: ClosureReader): SymbolValue {
  const wellKnown = reader.boolean()
  return { kind: 'symbol', key: reader.string(), wellKnown }
}

function writeProperty(writer: ClosureWriter, { key, value, hidden, setter }: Property): void {
  writer.byte(
    (typeof key === 'string' ? PROPERTY.stringKey : 0) |
      (hidden ? PROPERTY.hidden : 0) |
      (setter ? PROPERTY.accessor : 0),
  )
  if (typeof key === 'string') writer.string(key)
  else writeSymbol(writer, key)
  writeValue(writer, value)
  if (setter !== undefined) writeValue(writer, setter)
}

function readProperty(reader: ClosureReader, nodes: number): Property {
  const flags = reader.byte()
  if (flags >= 2 * PROPERTY.accessor) throw new RangeError('a property of unknown kind')
  const key = flags & PROPERTY.stringKey ? reader.string() : readSymbol(reader)
  const property: Property = { key, value: readValue(reader, nodes) }
  if (flags & PROPERTY.hidden) property.hidden = true
  if (flags & PROPERTY.accessor) property.setter = readValue(reader, nodes)
  return property
}

function writeParts(writer: ClosureWriter, { proto, properties }: ObjectParts): void {
  writeOptional(writer, proto, value => writeValue(writer, value))
  writer.list(properties, property => writeProperty(writer, property))
}

function readParts(reader: ClosureReader, nodes: number): ObjectParts {
  const proto = readOptional(reader, () => readValue(reader, nodes))
  const properties = reader.list(() => readProperty(reader, nodes))
  return proto === undefined ? { properties } : { proto, properties }
}

function writeOptional<T>(writer: ClosureWriter, value: T | undefined, write: (value: T) => void): void {
  writer.boolean(value !== undefined)
  if (value !== undefined) write(value)
}

function readOptional<T>(reader: ClosureReader, read: () => T): T | undefined {
  return reader.boolean() ? read() : undefined
}

function writeNode(writer: ClosureWriter, node: Node): void {
  const value = (item: Value): void => writeValue(writer, item)
  writer.byte(NODE_TAGS.indexOf(node.kind))
  switch (node.kind) {
    case 'object':
    case 'error':
      writeParts(writer, node)
      return
    case 'array':
    case 'set':
      writer.list(node.items, value)
      writeParts(writer, node)
      return
    case 'map':
      writer.list(node.entries, ([key, item]) => {
        value(key)
        value(item)
      })
      writeParts(writer, node)
      return
    case 'native':
      writer.string(node.constructor)
      writer.list(node.args, arg => writeValue(writer, { kind: 'primitive', value: arg }))
      writeParts(writer, node)
      return
    case 'bytes':
      writer.string(node.view)
      writer.blob(node.bytes)
      return
    case 'view':
      writer.string(node.view)
      value(node.buffer)
      writer.count(node.byteOffset)
      writer.count(node.byteLength)
      writer.list(node.properties, property => writeProperty(writer, property))
      return
    case 'prototype-of':
      value(node.constructor)
      return
    case 'bound':
      value(node.target)
      value(node.thisArg)
      writer.list(node.args, value)
      return
    case 'shared':
      writer.boolean(node.what === 'broadcast')
      writer.string(node.id)
      value(node.of)
      return
    case 'function':
      writeFunction(writer, node)
      return
    case 'declared':
      writer.string(node.id)
      return
    case 'imported':
      writer.string(node.from)
      writer.list(node.path, name => writer.string(name))
      return
    case 'package':
      for (const text of [node.package, node.version, node.subpath]) writer.string(text)
      writer.boolean(node.as === 'require')
      writer.list(node.path, name => writer.string(name))
  }
}

function readNode(reader: ClosureReader, nodes: number): Node {
  const value = (): Value => readValue(reader, nodes)
  const kind = NODE_TAGS[reader.byte()]
  switch (kind) {
    case 'object':
    case 'error':
      return { kind, ...readParts(reader, nodes) }
    case 'array':
    case 'set': {
      const items = reader.list(value)
      return { kind, items, ...readParts(reader, nodes) }
    }
    case 'map': {
      const entries = reader.list((): [Value, Value] => [value(), value()])
      return { kind, entries, ...readParts(reader, nodes) }
    }
    case 'native': {
      const constructor = reader.string()
      const args = reader.list(() => {
        const arg = value()
        if (arg.kind !== 'primitive') throw new RangeError('an argument that is not a primitive')
        return arg.value
      })
      return { kind, constructor, args, ...readParts(reader, nodes) }
    }
    case 'bytes':
      return { kind, view: reader.string(), bytes: reader.blob() }
    case 'view':
      return {
        kind,
        view: reader.string(),
        buffer: value(),
        byteOffset: reader.count(),
        byteLength: reader.count(),
        properties: reader.list(() => readProperty(reader, nodes)),
      }
    case 'prototype-of':
      return { kind, constructor: value() }
    case 'bound':
      return { kind, target: value(), thisArg: value(), args: reader.list(value) }
    case 'shared': {
      const what = reader.boolean() ? 'broadcast' : 'accumulator'
      return { kind, what, id: reader.string(), of: value() }
    }
    case 'function':
      return readFunction(reader, nodes)
    case 'declared':
      return { kind, id: reader.string() }
    case 'imported':
      return { kind, from: reader.string(), path: reader.list(() => reader.string()) }
    case 'package':
      return readPackage(reader)
    case undefined:
      break
  }
  throw new RangeError('a node of unknown kind')
}

/** Validates the name and subpath, because they become part of a path under `node_modules`. */
function readPackage(reader: ClosureReader): Node {
  const name = reader.string()
  const version = reader.string()
  const subpath = reader.string()
  if (packageName(name) !== name) throw new RangeError(`a package called ${name}`)
  if (!/^\.(\/|$)/.test(subpath) || /(^|\/)\.\.(\/|$)/.test(subpath))
    throw new RangeError(`a part ${subpath} of a package`)
  const as = reader.boolean() ? 'require' : 'import'
  return { kind: 'package', package: name, version, subpath, as, path: reader.list(() => reader.string()) }
}

function writeFunction(writer: ClosureWriter, node: FunctionNode): void {
  writer.string(node.source)
  writer.boolean(node.form === 'method')
  writeOptional(writer, node.name, name => writer.string(name))
  writer.list(node.captures, ({ name, value, assigned, early }) => {
    writer.string(name)
    writeValue(writer, value)
    writer.boolean(assigned)
    writer.boolean(early)
  })
  writer.list(node.properties, property => writeProperty(writer, property))
  writeOptional(writer, node.prototype, prototype => {
    writer.boolean(prototype.kind === 'extended')
    if (prototype.kind === 'extended') writeParts(writer, prototype.parts)
    else writeValue(writer, prototype.value)
  })
  writeOptional(writer, node.location, location => {
    writer.string(location.file)
    writer.number(location.line)
    writer.number(location.column)
  })
}

function readFunction(reader: ClosureReader, nodes: number): FunctionNode {
  return {
    kind: 'function',
    source: reader.string(),
    form: reader.boolean() ? 'method' : 'expression',
    name: readOptional(reader, () => reader.string()),
    captures: reader.list((): Capture => readCapture(reader, nodes)),
    properties: reader.list(() => readProperty(reader, nodes)),
    prototype: readOptional(reader, () =>
      reader.boolean()
        ? { kind: 'extended', parts: readParts(reader, nodes) }
        : { kind: 'replaced', value: readValue(reader, nodes) },
    ),
    location: readOptional(reader, () => readLocation(reader)),
  }
}

function readCapture(reader: ClosureReader, nodes: number): Capture {
  const name = reader.string()
  // The name is spliced into compiled source, so it must be an identifier.
  if (!/^[\p{ID_Start}$_][\p{ID_Continue}$\u200c\u200d]*$/u.test(name))
    throw new RangeError(`a variable called ${name}`)
  return { name, value: readValue(reader, nodes), assigned: reader.boolean(), early: reader.boolean() }
}

function readLocation(reader: ClosureReader): SourceLocation {
  const location = { file: reader.string(), line: reader.number(), column: reader.number() }
  if (!isPosition(location.line) || !isPosition(location.column))
    throw new RangeError('a place outside of any file')
  return location
}

/** Whether V8 can take a line or column as a 32-bit offset. */
function isPosition(value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value < 0x4000_0000
}
