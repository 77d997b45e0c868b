import { types } from 'node:util'
import { builtinReference, type Reference } from '../builtin-references.ts'
import type { CaptureCursor } from './capture-cursor.ts'
import { hasRenamedMethods, privateMembersOf, withPublicMethods } from './private-members.ts'
import { isNodeScript, scriptFile } from '../function-inspector.ts'
import { functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { instanceName } from '../native-objects.ts'
import { isCommandLine } from '../own-library.ts'
import { innerClass } from '../packages/inner-classes.ts'
import { packageExport, type PackageReference } from '../packages/package-exports.ts'
import { packagesOf, realPath, type PackageFolder } from '../packages/package-files.ts'
import { importedName, indexScopesOf, indexCallerScopes } from '../program/scope-index.ts'
import { functionLocation } from './function-location.ts'
import { obstacleReasons, refusal } from './refusal.ts'
import { isEnginePrototype, isNativeText, ownConstructor, textOf } from '../value-shape.ts'

const packageNames = new WeakMap<Function, PackageReference>()
const renamedSources = new WeakMap<FunctionSource, FunctionSource>()

/**
 * Tells the capturers whether a function or class belongs to the user, a package or Node. Only user code is copied; the
 * rest is serialized by name, and refused if it has none.
 */
export class CaptureOrigins {
  readonly #cursor: CaptureCursor
  /** The global objects of other realms (`node:vm` contexts) seen so far. Their built-ins have the usual names. */
  readonly #realms = new Set<object>()

  /** The user functions seen so far, and how many of them have had their scopes indexed. */
  readonly #functions: readonly Function[]
  #indexed = 0
  /** The classes of packages whose instances were seen. Their text need not begin with `class`. */
  readonly #instantiated = new Set<Function>()

  constructor(cursor: CaptureCursor, functions: readonly Function[]) {
    this.#cursor = cursor
    this.#functions = functions
  }

  addRealm(globals: object): void {
    this.#realms.add(globals)
  }

  /** Returns the portable reference to a built-in value. */
  reference(value: object): Reference | undefined {
    // Jest's `process.env` is a Proxy.
    return types.isProxy(value) && value !== process.env ? undefined : builtinReference(value, this.#realms)
  }

  /** Names a built-in prototype of any realm: "Map" for Map.prototype. Undefined for user-defined prototypes. */
  builtinPrototype(proto: object): string | undefined {
    const reference = this.reference(proto)
    if (reference !== undefined)
      return reference.path.findLast(part => part !== 'prototype') ?? reference.kind
    const constructor = ownConstructor(proto)
    if (constructor === undefined) return isEnginePrototype(proto) ? 'native object' : undefined
    return isNativeText(textOf(constructor)) ? constructor.name : undefined
  }

  refuseInstance(value: object): never {
    return this.#cursor.refuse(
      `it is ${instanceName(value)}, which lives only in this process; ` +
        'make it inside the function, or capture the plain values you need from it',
    )
  }

  /** The cached result of `packaged`, which saves an inspection. */
  knownName(fn: Function): PackageReference | undefined {
    return packageNames.get(fn)
  }

  /**
   * Returns the name of a package's function or class; undefined for a user function.
   * @param url of the script that defines the function
   * @throws CLOSURE_REFUSED for a function of a package or of Node that workers cannot find
   */
  packaged(fn: Function, url: string): PackageReference | undefined {
    if (isRequire(fn))
      this.#cursor.refuse(
        'a task cannot require() a module; import it at the top of the file, and use that variable in the function',
      )
    if (isNodeScript(url)) {
      this.#cursor.refuse(
        'it is a function inside Node that other peers cannot find by name; wrap it in one of your own',
      )
    }
    const owner = packageOf(url)
    if (owner === undefined) return undefined
    const found = this.#nameIn(owner, fn, url)
    if (found !== undefined) return found
    this.#cursor.refuse(
      `it is a function of the package "${owner.name}" that the package does not export, so no other peer can find it; ` +
        'make it inside the function from what the package exports, or use what it computes',
    )
  }

  /** @throws CLOSURE_REFUSED if an instance has a package's class that workers cannot find */
  nameClassOfInstance(type: Function, url: string): void {
    this.#instantiated.add(type)
    const owner = packageOf(url)
    if (owner === undefined || this.#nameIn(owner, type, url) !== undefined) return
    this.#cursor.refuse(
      `it is an instance of ${type.name || 'a class'}, which no export of the package "${owner.name}" leads to, so no ` +
        'other peer can find the class; send the values it is made from, and make it in the task',
    )
  }

  /** Whether a package exports one of its functions. */
  isExported(fn: Function, url: string): boolean {
    return this.#exportName(fn, url) !== undefined
  }

  #nameIn(owner: PackageFolder, fn: Function, url: string): PackageReference | undefined {
    const exported = this.#exportName(fn, url)
    if (exported !== undefined) return exported
    const isClass = this.#instantiated.has(fn) || /^class\b/.test(textOf(fn))
    // Peers have a build of Shoal with other variables.
    return isClass && owner.name !== 'shoal' ? innerClass(fn, scriptFile(url), owner) : undefined
  }

  #exportName(fn: Function, url: string): PackageReference | undefined {
    const found = packageNames.get(fn) ?? this.#searchExports(fn, scriptFile(url))
    if (found !== undefined) packageNames.set(fn, found)
    return found
  }

  /** Tries the program's imports first, because searching the package's exports loads modules. */
  #searchExports(fn: Function, file: string): PackageReference | undefined {
    const folders = packagesOf(file)
    indexScopesOf(this.#functions.slice(this.#indexed))
    this.#indexed = this.#functions.length
    const made = realPath(folders.at(-1)!.root)
    let found = importedName(fn, made)
    for (const { name, root } of folders) found ??= packageExport(fn, file, name, root)
    if (found !== undefined || this.#functions.length > 0) return found ?? importedName(fn)
    indexCallerScopes()
    return importedName(fn, made) ?? importedName(fn)
  }

  /**
   * Parses the text of a function. All code runs as strict mode on the executing peer, so text that only sloppy mode
   * allows is refused.
   */
  parse(fn: Function, text: string): FunctionSource {
    try {
      const source = functionSource(text)
      if (!hasRenamedMethods(fn)) return source
      return renamedSources.getOrInsertComputed(source, () => ({
        ...source,
        text: withPublicMethods(source.text),
      }))
    } catch (error) {
      if (/^(async\s*)?\*?\s*#/.test(text)) this.#cursor.refuse(obstacleReasons.private)
      return this.#cursor.refuse(
        `the text of ${fn.name || 'the function'} is not valid in strict mode: ${String(error)}`,
        error,
      )
    }
  }
}

/** The package that a script belongs to; undefined for the user's code. */
export function packageOf(url: string): PackageFolder | undefined {
  if (!url.includes('/node_modules/')) return undefined
  const file = scriptFile(url)
  // Commands such as `shoal chaos` pass functions of their own to jobs.
  return isCommandLine(file) ? undefined : packagesOf(file).at(-1)
}

/** Each module has a `require` of its own, from Node or from a test runner. */
function isRequire(fn: Function): boolean {
  return ['resolve', 'cache', 'extensions'].every(key => Object.hasOwn(fn, key))
}

/**
 * Whether a prototype of this name is the usual one of a kind of object: "Map" of a Map, "Collator" of an
 * Intl.Collator, "Number" or "String" of a boxed value.
 */
export function isDefaultPrototype(name: string, usual: string): boolean {
  if (usual === 'Boxed') return /^(Number|String|Boolean|BigInt)$/.test(name)
  return name === usual.slice(usual.lastIndexOf('.') + 1)
}

/**
 * Checks that instances can be rebuilt from the prototype and their own fields.
 * @throws CLOSURE_REFUSED for a non-class, a class with #private state, or a subclass of a native class
 */
export function checkSerializableClass(type: Function): void {
  const site = { operator: 'registerClass', location: functionLocation(type) }
  const prototype: unknown = type.prototype
  if (typeof prototype !== 'object' || prototype === null) throw refusal(site, '', 'it is not a class')
  for (
    let at: unknown = type;
    typeof at === 'function' && at !== Function.prototype;
    at = Object.getPrototypeOf(at)
  ) {
    if (isNativeText(textOf(at))) {
      const reason = `instances of ${type.name} have native state, inherited from ${at.name}; use an ordinary class with a field for it`
      throw refusal(site, '', reason)
    }
    const { fields, neededMethod } = privateMembersOf(at)
    if (fields.length > 0) {
      const reason = `instances of ${at.name} have #private state, which cannot be read; use fields with names`
      throw refusal(site, '', reason)
    }
    // Collected rows get the program's class, whose methods are not renamed.
    if (neededMethod !== undefined) {
      const reason = `instances of ${at.name} need the private method ${neededMethod}, which rebuilt rows would lack; make it public`
      throw refusal(site, '', reason)
    }
  }
}
