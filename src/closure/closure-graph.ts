import type { SharedHandle, ShippedHandle } from './shared-handle.ts'

import type { PackageReference } from './packages/package-exports.ts'
import type { ImportedName } from './worker-modules.ts'
import type { PackageDependency } from './package-dependency.ts'
import type { SymbolValue } from './symbol-value.ts'

/**
 * A captured closure as plain data: a table of nodes, and values that point into it. Only capture creates function
 * nodes, so user data can never be mistaken for code.
 */
export interface CapturedClosure {
  root: Value
  nodes: Node[]
  /** The packages that the closure names. */
  packages: PackageDependency[]
  /** Warnings for the user, in the order found. */
  warnings: string[]
  /** The environment variables that its functions read. */
  environment: EnvironmentRead[]
  /** The estimated encoded size, against which the limit was checked. */
  sizeBytes: number
  /** The broadcasts and accumulators that the closure refers to. */
  shared: readonly SharedHandle[]
  /** The objects and variables whose identity must be preserved when it is deserialized. */
  links?: ClosureLinks | undefined
}

/**
 * State shared between closures: equal keys mean the same object or variable in the program. Closures that are
 * deserialized with the same CapturedState create each of these once.
 */
export interface ClosureLinks {
  objects: [node: number, key: number][]
  /** Those that several functions use and one assigns. `capture` is an index in the captures of a function's node. */
  variables: [node: number, capture: number, key: number][]
}

/** The objects and variables deserialized so far, by key. */
export type CapturedState = Map<number, unknown>

export interface EnvironmentRead {
  name: string
  /** "job.ts:3" */
  place: string
}

export type Primitive = undefined | null | boolean | number | string | bigint

export type Value =
  | { kind: 'primitive'; value: Primitive }
  /** Index in the table of nodes. */
  | { kind: 'node'; id: number }
  /** A value that the executing peer finds by name: `['Math', 'max']`, or `[]` for the global object itself. */
  | { kind: 'global'; path: string[] }
  /** A built-in module of Node, or a member of it. */
  | { kind: 'builtin'; module: string; path: string[] }
  /** `Symbol.for(key)`, or `Symbol[key]` when well known. */
  | SymbolValue
  /** A hole in an array. */
  | { kind: 'hole' }

export interface Property {
  key: string | SymbolValue
  /** For an accessor, the getter. */
  value: Value
  /** The property is not enumerable. */
  hidden?: true
  /** Present for every accessor. It is the primitive `undefined` if there is no setter. */
  setter?: Value
}

/** The prototype and own properties that any kind of object may have. */
export interface ObjectParts {
  /** Absent if it is the default for this kind of object. */
  proto?: Value
  properties: Property[]
}

export type Node =
  | ({ kind: 'object' } & ObjectParts)
  | ({ kind: 'array'; items: Value[] } & ObjectParts)
  | ({ kind: 'map'; entries: [Value, Value][] } & ObjectParts)
  | ({ kind: 'set'; items: Value[] } & ObjectParts)
  | ({ kind: 'error' } & ObjectParts)
  /** An object rebuilt by `new constructor(...args)`. native-objects.ts lists the allowed constructors. */
  | ({ kind: 'native'; constructor: string; args: Primitive[] } & ObjectParts)
  /** The bytes under a typed array, a Buffer, a DataView or an ArrayBuffer. Each gets a copy of its own. */
  | { kind: 'bytes'; view: string; bytes: Uint8Array }
  /** A typed array or DataView over a buffer that other views may share. */
  | {
      kind: 'view'
      view: string
      buffer: Value
      byteOffset: number
      byteLength: number
      properties: Property[]
    }
  | { kind: 'prototype-of'; constructor: Value }
  /** A broadcast or accumulator. `of` is the metadata that tasks need. */
  | { kind: 'shared'; what: ShippedHandle['what']; id: string; of: Value }
  | { kind: 'bound'; target: Value; thisArg: Value; args: Value[] }
  | FunctionNode
  /** A registered class, which the executing thread has already defined. */
  | { kind: 'declared'; id: string }
  /** A value that the executing peer finds by name in a package that is installed there. */
  | ({ kind: 'package' } & PackageReference)
  /** A value that the worker creates by running a user module or an `everywhere` call. */
  | ({ kind: 'imported' } & ImportedName)

export interface Capture {
  name: string
  value: Value
  /** The function assigns the variable, so it is rebuilt as `let`. */
  assigned: boolean
  /** The variable is read at definition time (`extends`, computed keys), so its value must be complete by then. */
  early: boolean
}

export interface FunctionNode {
  kind: 'function'
  /** The original source. For a class, static state is blanked out and carried in `properties`. */
  source: string
  /** The text of a 'method' is an expression only inside an object literal. */
  form: 'expression' | 'method'
  /** The name to give an anonymous function; undefined when the text names the function. */
  name: string | undefined
  captures: Capture[]
  /** The function's own properties that its text does not define, static fields among them. */
  properties: Property[]
  /** Additions to the function's prototype object, or its replacement. */
  prototype: { kind: 'extended'; parts: ObjectParts } | { kind: 'replaced'; value: Value } | undefined
  /** The program's folder of each package that the text names in an `import()`. */
  roots?: Map<string, string>
  /** Where the text starts in the user's file. */
  location: SourceLocation | undefined
  /** The original positions of a compiled function, from `functionMap`. */
  sourceMap?: string
}

export interface SourceLocation {
  /** A path, or the pseudo name of a line typed into a REPL ("REPL1"). */
  file: string
  /** From 1. */
  line: number
  /** From 1. */
  column: number
}

/** The ids of the nodes that a node, or a part of one, refers to. */
export function referencesIn(part: unknown): number[] {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return []
  if ('kind' in part && part.kind === 'node' && 'id' in part) return [Number(part.id)]
  return Object.values(part).flatMap(referencesIn)
}
