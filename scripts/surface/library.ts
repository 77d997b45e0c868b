import { join } from 'node:path'
import { isParameterDeclaration } from 'typescript/ast'
import {
  API,
  SignatureKind,
  SymbolFlags,
  TypeFlags,
  type Checker,
  type Signature,
  type Symbol as TypeSymbol,
  type Type,
} from 'typescript/sync'

/** What other parts of the library call: no page ever named them to users. */
const NOT_FOR_USERS = new Set(
  `RDD.actionFn RDD.by RDD.derived RDD.environment RDD.fn RDD.foldPartials RDD.freeze RDD.keyFn RDD.lineage
RDD.occurrences RDD.partials RDD.reducePartials RDD.sketch Mesh.closeJobs Mesh.start Accumulator.merge
Accumulator.shipped Broadcast.carried Broadcast.ref Broadcast.shipped Broadcast.source LocalOptions.detacher createLocal().files
createLocal().runner RDD.[Symbol.custom] SortOrder.key`.split(/\s+/),
)
/** What a value arrives in: programs see through it. */
const WRAPPINGS = new Set(['Promise', 'PromiseLike', 'AsyncGenerator', 'AsyncIterable', 'Iterable'])
/** What holds many values of one type. */
const LISTS = new Set(['Array', 'ReadonlyArray', 'Map', 'ReadonlyMap'])
/** The kind of what has no more to say than its fields. */
const OBJECT = 'object'

/**
 * What a program can hold on to of the library, one thing a line, by the types of `src/index.ts`:
 *
 *     RDD: class                        it is exported
 *     RDD.take(_, _)                    a call may have two arguments
 *     RDD.take(1): number               of which the first may be a number
 *     Mesh.fs.put(3).format?: "csv"     the third may have `format`, which may be "csv"
 *     Mesh.fs.stat(): Promise           the result is one for which one waits
 *     Mesh.fs.stat().sizeBytes: number  and has `sizeBytes`
 *
 * Names of parameters, and of types that are not exported, do not appear: no program depends on them.
 */
export function librarySurface(root: string): string[] {
  const api = new API({ cwd: root })
  try {
    const config = join(root, 'tsconfig.json')
    const project = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config)
    const file = project?.program.getSourceFile(join(root, 'src/index.ts'))
    const module = file && project?.checker.getSymbolAtLocation(file)
    if (project === undefined || module === undefined) throw new Error(`no library in ${root}`)
    return new LibraryWalk(project.checker).lines(module)
  } finally {
    api.close()
  }
}

class LibraryWalk {
  readonly #checker: Checker
  readonly #lines = new Set<string>()
  /** The types that have exported names, and the members of such unions. */
  readonly #exported = new Map<Type, string>()
  readonly #exportedClasses = new Map<TypeSymbol, string>()
  /** What is being described, so that a type which holds itself is described once. */
  readonly #within: (Type | TypeSymbol)[] = []

  constructor(checker: Checker) {
    this.#checker = checker
  }

  lines(module: TypeSymbol): string[] {
    const symbols = this.#checker.getExportsOfModule(module).map(each => {
      const symbol = each.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(each) : each
      return { name: each.name, symbol }
    })
    for (const { name, symbol } of symbols) {
      this.#exportedClasses.set(symbol, name)
      if (!(symbol.flags & SymbolFlags.TypeAlias)) continue
      const type = this.#checker.getDeclaredTypeOfSymbol(symbol)
      for (const part of [type, ...partsOf(type)]) if (!(part.flags & PLAIN)) this.#exported.set(part, name)
    }
    for (const { name, symbol } of symbols) this.#export(name, symbol)
    return [...this.#lines]
  }

  #export(name: string, symbol: TypeSymbol): void {
    const isClass = (symbol.flags & SymbolFlags.Class) !== 0
    const isType = (symbol.flags & (SymbolFlags.Interface | SymbolFlags.TypeAlias)) !== 0
    this.#lines.add(`${name}: ${isClass ? 'class' : isType ? 'type' : 'value'}`)
    if (isClass || isType) {
      for (const type of partsOf(this.#checker.getDeclaredTypeOfSymbol(symbol))) {
        if (type.isLiteralType()) this.#value(name, type)
        else this.#members(name, type)
      }
    }
    // What a class has itself, such as StorageLevel.MEMORY_ONLY, or how a function is called.
    const value = isType ? undefined : this.#checker.getTypeOfSymbol(symbol)
    if (value !== undefined) this.#members(name, value)
  }

  #members(path: string, type: Type): void {
    for (const signature of this.#checker.getSignaturesOfType(type, SignatureKind.Call))
      this.#call(path, signature)
    for (const member of this.#checker.getPropertiesOfType(type)) {
      const memberPath = `${path}.${nameOf(member)}`
      const memberType = this.#checker.getTypeOfSymbol(member)
      if (memberType === undefined || isPrivate(member) || !isOurs(member) || NOT_FOR_USERS.has(memberPath))
        continue
      this.#value(member.flags & SymbolFlags.Optional ? `${memberPath}?` : memberPath, memberType)
    }
  }

  /** A line for each kind of value that may be here, and what is inside. */
  #value(path: string, type: Type): void {
    for (const part of partsOf(type)) {
      const [element] = this.#partsIn(part, LISTS).slice(-1)
      const [wrapped] = this.#partsIn(part, WRAPPINGS)
      const kind = this.#kindOf(part)
      // Of an object its fields are listed, and of a list its elements.
      if (element === undefined && kind !== undefined && kind !== OBJECT) this.#lines.add(`${path}: ${kind}`)
      if (element !== undefined) this.#once(part, () => this.#value(`${path}[]`, element))
      else if (wrapped !== undefined) this.#value(path, wrapped)
      else if (kind === undefined || kind === OBJECT) this.#fields(path, part)
    }
  }

  #fields(path: string, type: Type): void {
    const symbol = type.getSymbol()
    const key = symbol === undefined || symbol.name.startsWith('__') ? type : symbol
    this.#once(key, () => this.#members(path, type))
  }

  #once(key: Type | TypeSymbol, describe: () => void): void {
    if (this.#within.includes(key)) return
    this.#within.push(key)
    describe()
    this.#within.pop()
  }

  #call(path: string, signature: Signature): void {
    const parameters = signature.getParameters()
    const needed = parameters.filter(each => !mayLack(each)).length
    for (let count = needed; count <= parameters.length; count++) {
      const given: string[] = Array.from({ length: count }, () => '_')
      if (signature.hasRestParameter && count === parameters.length) given[count - 1] = '...'
      this.#lines.add(`${path}(${given.join(', ')})`)
    }
    for (const [at, parameter] of parameters.entries()) {
      const type = this.#checker.getTypeOfSymbol(parameter)
      if (type !== undefined) this.#value(`${path}(${at + 1})`, type)
      // `...names: Names` accepts the list that `Names` extends.
      const isRest = signature.hasRestParameter && at === parameters.length - 1
      const list = isRest && type?.isTypeParameter() && this.#checker.getConstraintOfTypeParameter(type)
      if (list) this.#value(`${path}(${at + 1})`, list)
    }
    const result = this.#checker.getReturnTypeOfSignature(signature)
    if (result !== undefined) this.#value(`${path}()`, result)
  }

  #kindOf(type: Type): string | undefined {
    if (type.isStringLiteralType()) return JSON.stringify(type.value)
    if (type.isNumberLiteralType()) return String(type.value)
    for (const [flag, kind] of KINDS) if (type.flags & flag) return kind
    // Of a string with a brand, such as the id of a peer, or a DataFrame with a constraint.
    if (type.isIntersectionType()) {
      const kinds = type.getTypes().map(each => this.#kindOf(each))
      const plainKind = kinds.find(kind => KINDS.some(([, plain]) => plain === kind))
      return kinds.includes('DataFrame') ? 'DataFrame' : (plainKind ?? OBJECT)
    }
    if (this.#checker.getSignaturesOfType(type, SignatureKind.Call).length > 0) return undefined
    const symbol = type.getSymbol()
    return (
      this.#exportedName(type) ??
      (symbol === undefined || isOurs(symbol) || symbol.name.startsWith('__') ? OBJECT : symbol.name)
    )
  }

  #exportedName(type: Type): string | undefined {
    const symbol = type.getSymbol()
    // Its only subclass is DataFrame.
    if (symbol?.name === 'FrameActions') return 'DataFrame'
    return this.#exported.get(type) ?? (symbol && this.#exportedClasses.get(symbol))
  }

  /** The types of what a list, a promise or the like holds. */
  #partsIn(type: Type, containers: ReadonlySet<string>): readonly Type[] {
    if (!type.isTypeReference() || !containers.has(type.getSymbol()?.name ?? '')) return []
    return this.#checker.getTypeArguments(type)
  }
}

/** What a name adds nothing to: another type may hold the same word by chance. */
const PLAIN =
  TypeFlags.StringLike | TypeFlags.NumberLike | TypeFlags.BigIntLike | TypeFlags.BooleanLike | TypeFlags.Null

const KINDS = [
  [TypeFlags.StringLike, 'string'],
  [TypeFlags.NumberLike, 'number'],
  [TypeFlags.BigIntLike, 'bigint'],
  [TypeFlags.BooleanLike, 'boolean'],
  [TypeFlags.Null, 'null'],
  [TypeFlags.TypeParameter | TypeFlags.Unknown | TypeFlags.Conditional, 'value'],
] as const

/** The members of a union; "undefined" among them says no more than the mark of an option. */
function partsOf(type: Type): readonly Type[] {
  const parts = type.isUnionType() ? type.getTypes() : [type]
  return parts.filter(({ flags }) => !(flags & (TypeFlags.Undefined | TypeFlags.Void | TypeFlags.Never)))
}

function isPrivate({ name }: TypeSymbol): boolean {
  return name.startsWith('#')
}

function nameOf({ name }: TypeSymbol): string {
  const [, known] = /^__@(\w+)@/.exec(name) ?? []
  return known === undefined ? name : `[Symbol.${known}]`
}

/** Not what classes and functions inherit from JavaScript. */
function isOurs({ declarations }: TypeSymbol): boolean {
  return declarations.some(({ path }) => !path.startsWith('bundled:') && !path.includes('/node_modules/'))
}

function mayLack({ valueDeclaration }: TypeSymbol): boolean {
  const node = valueDeclaration?.resolve()
  if (node === undefined || !isParameterDeclaration(node)) return false
  return (node.questionToken ?? node.initializer ?? node.dotDotDotToken) !== undefined
}
