import { types } from 'node:util'
import { builtinReference, type Reference } from '../builtin-references.ts'
import type { CaptureCursor } from './capture-cursor.ts'
import { inspector, isNodeScript, scriptFile } from '../function-inspector.ts'
import { functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { instanceName } from '../native-objects.ts'
import { isCommandLine } from '../own-library.ts'
import { packageExport, type PackageReference } from '../packages/package-exports.ts'
import { packagesOf, realPath, type PackageFolder } from '../packages/package-files.ts'
import { importedName, indexScopesOf, indexCallerScopes } from '../program/scope-index.ts'
import { functionLocation } from './function-location.ts'
import { obstacleReasons, refusal } from './refusal.ts'
import { isEnginePrototype, isNativeText, ownConstructor, textOf } from '../value-shape.ts'

const packageNames = new WeakMap<Function, PackageReference>()

/**
 * Tells the capturers whether a function or class belongs to the user, a package or Node. Only user code is copied; the
 * rest is serialized by name, and refused if it has no public one. Instances whose state cannot be read, such as
 * #private fields, are refused too.
 */
export class CaptureOrigins {
  readonly #cursor: CaptureCursor
  /** The global objects of other realms (`node:vm` contexts) seen so far. Their built-ins have the usual names. */
  readonly #realms = new Set<object>()

  /** The user functions seen so far, and how many of them have had their scopes indexed. */
  readonly #functions: readonly Function[]
  #indexed = 0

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

  /** Refuses an instance with state that cannot be copied: Node's internals, a package's hidden fields, #private. */
  checkClasses(value: object, proto: object, usual: string): void {
    for (let p: object | null = proto; p !== null; p = Object.getPrototypeOf(p) as object | null) {
      const name = this.builtinPrototype(p)
      if (name !== undefined) {
        if (
          name === 'Object' ||
          isDefaultPrototype(name, usual) ||
          (usual === 'Error' && name.endsWith('Error'))
        )
          continue
        this.refuseInstance(value)
      }
      const constructor = ownConstructor(p)
      if (constructor === undefined) continue
      const url = inspector().locate(constructor)?.url ?? ''
      if (isNodeScript(url)) this.refuseInstance(value)
      const text = textOf(constructor)
      // A constructor function has no #private state. It is serialized by name, so it need not parse in strict mode.
      const packaged = this.packaged(constructor, url)
      if (packaged !== undefined && usual === 'Object') this.#refuseHidden(value, packaged.package)
      if (packaged !== undefined && !text.startsWith('class')) continue
      if (this.parse(constructor, text).privateInstances) {
        this.#cursor.refuse(
          `it is an instance of ${constructor.name}, whose #private state cannot be copied; ` +
            'capture the values it is made from and make it inside the function',
        )
      }
    }
  }

  /** Refuses a package's object that has non-enumerable properties, which indicate internal state. */
  #refuseHidden(value: object, from: string): void {
    for (const [name, { enumerable }] of Object.entries(Object.getOwnPropertyDescriptors(value))) {
      if (enumerable === true) continue
      this.#cursor.refuse(
        `it was made by the package "${from}", which has a hidden property in it (${name}) that cannot be copied; ` +
          'make it inside the function, as in mapPartitions()',
      )
    }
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
   * Returns the export name of a package's function; undefined for a user function.
   * @param url of the script that defines the function
   * @throws CLOSURE_REFUSED for a function of a package or of Node that has no public name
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
    if (!url.includes('/node_modules/')) return undefined
    const file = scriptFile(url)
    // Commands such as `shoal chaos` pass functions of their own to jobs.
    if (isCommandLine(file)) return undefined
    const folders = packagesOf(file)
    const owner = folders.at(-1)
    if (owner === undefined) return undefined
    const found = packageNames.get(fn) ?? this.#packageName(fn, file, folders)
    if (found !== undefined) {
      packageNames.set(fn, found)
      return found
    }
    this.#cursor.refuse(
      `it is a function of the package "${owner.name}" that the package does not export, so no other peer can find it; ` +
        'make it inside the function from what the package exports, or use what it computes',
    )
  }

  /** Tries the program's imports first, because searching the package's exports loads modules. */
  #packageName(fn: Function, file: string, folders: readonly PackageFolder[]): PackageReference | undefined {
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
      return functionSource(text)
    } catch (error) {
      if (/^(async\s*)?\*?\s*#/.test(text)) this.#cursor.refuse(obstacleReasons.private)
      return this.#cursor.refuse(
        `the text of ${fn.name || 'the function'} is not valid in strict mode: ${String(error)}`,
        error,
      )
    }
  }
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
    const text = textOf(at)
    if (isNativeText(text)) {
      const reason = `instances of ${type.name} have native state, inherited from ${at.name}; use an ordinary class with a field for it`
      throw refusal(site, '', reason)
    }
    if (text.startsWith('class') && functionSource(text).privateInstances) {
      const reason = `instances of ${at.name} have #private state, which cannot be read; use fields with names`
      throw refusal(site, '', reason)
    }
  }
}
