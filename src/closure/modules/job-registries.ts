import type { TracedClosure } from '../capture/capture.ts'
import type { Registration } from '../classes/class-flow.ts'
import { isInMethod, isOfDefinition, type OwnClass } from '../classes/own-class.ts'
import { usesPolyfill } from '../classes/polyfills.ts'
import { triggersOf } from '../classes/triggers.ts'
import type { ModuleMention } from '../classes/variable-mentions.ts'
import type { Node } from '../closure-graph.ts'
import { areRelated } from '../packages/related-packages.ts'
import { ownModules, type OwnModule, type TopLevelVariable } from '../program/own-modules.ts'
import { indexScopesOf, valueOf } from '../program/scope-index.ts'
import type { Range } from '../syntax/mentions.ts'
import { textOf } from '../value-shape.ts'
import type { CaptureGroup } from './capture-group.ts'
import { resultMemberName } from './everywhere-results.ts'
import { packagesOf, withImports } from './top-level.ts'
import { isInUnusedFunction } from './unused-functions.ts'

const METADATA_READERS = /^(get|has).*Metadata/

/** Functions that were captured together. */
export interface CapturedGroup {
  group: CaptureGroup
  closures: TracedClosure[]
}

/** What workers have besides a job's functions. */
export interface Setup {
  /** The calls of `everywhere` so far. */
  calls: readonly CapturedGroup[]
  /** The classes of `registerClass()`. */
  declared: ReadonlyMap<Function, TracedClosure>
}

/** Tells which registries a job's tasks can ask about a class, and which registrations they would miss there. */
export class JobRegistries {
  /** False if tasks run only copied code. Every registry that they use is then a copy, with the copy of the class in it. */
  readonly mayAsk: boolean
  readonly #job: CapturedGroup
  readonly #setup: Setup
  readonly #groups: CaptureGroup[]
  readonly #closures: TracedClosure[]
  readonly #readsMetadata: boolean

  constructor(job: CapturedGroup, setup: Setup) {
    this.#job = job
    this.#setup = setup
    this.#groups = [job, ...setup.calls].map(({ group }) => group)
    this.#closures = [
      ...[job, ...setup.calls].flatMap(({ group, closures }) => [...closures, ...group.copies.values()]),
      ...setup.declared.values(),
    ]
    this.#readsMetadata = usesPolyfill(this.#closures, METADATA_READERS) || this.#groups.some(readsMetadataIn)
    this.mayAsk =
      this.#readsMetadata ||
      this.#groups.some(({ modules, classModules }) => modules.size + classModules.size > 0) ||
      this.#closures.some(({ packages, nodes }) => packages.length > 0 || nodes.some(isImported))
  }

  /** Whether it is worth taking the class from its module. Unlike for a refusal, a doubt suffices. */
  mayNeed(ownClass: OwnClass, isEverywhere: boolean): boolean {
    return ownClass.registrations.some(registration => {
      // What `everywhere` registers is for later jobs, which must get the same class.
      if (!isEverywhere && this.#appliesToCopy(ownClass, registration)) return false
      const { registry, module } = registration
      // No worker runs such a call, so the class would gain nothing.
      if (module.isEntry && !isEverywhere && this.#setup.calls.length === 0) return this.isAsked(registration)
      if (registry.kind === 'metadata') return this.#readsMetadata
      return registry.kind === 'package' || isEverywhere || this.#isRemade(registry.variable)
    })
  }

  /** A registration that tasks may ask for, and that a copy of the class lacks. */
  lostByCopy(ownClass: OwnClass, copy: TracedClosure | undefined): Registration | undefined {
    return ownClass.registrations.find(
      registration =>
        !this.#appliesToCopy(ownClass, registration) &&
        (this.isAsked(registration) || this.#holdsOtherCopy(registration, ownClass, copy)) &&
        !isInUnusedFunction(registration, ownModules()),
    )
  }

  /** For a class that workers make themselves: a place that registers it in the program, and that they do not run. */
  unrun(ownClass: OwnClass): ModuleMention | undefined {
    const modules = ownModules()
    const running = this.#running()
    const sources = sourcesOf([this.#job, ...this.#setup.calls])
    const isSent = ({ module, mention }: ModuleMention): boolean =>
      mention.depth > 0 && mention.functions.some(range => sources.has(textAt(module, range)))
    const runs = (site: ModuleMention): boolean =>
      isSent(site) || (site.mention.depth === 0 && running.has(site.module))
    // `everywhere` may have returned the copy of a class that it was given.
    const isCopy = this.#setup.calls.some(({ closures }) => closures.some(isIn(ownClass)))
    // A cell cannot be taken back, so it is enough that `everywhere` repeats its line.
    const repeated = new Set(
      ownClass.registrations.filter(runs).map(({ module, node }) => textAt(module, node)),
    )
    for (const registration of ownClass.registrations) {
      const { module, node, mention, kind } = registration
      if (repeated.has(textAt(module, node)) || isInMethod(ownClass, registration)) continue
      if ((!isCopy && isOfDefinition(ownClass, registration)) || !this.isAsked(registration)) continue
      const triggers = triggersOf(registration, modules, isSent)
      if (triggers.some(runs) || isInUnusedFunction(registration, modules)) continue
      if (triggers[0] !== undefined) return triggers[0]
      const isReached = this.#groups.some(({ reach }) => reach.mentions.has(mention))
      if (kind === 'decorator' && !isReached) return registration
    }
    return undefined
  }

  /** Whether the tasks themselves make the registration, and so make it for their copy. */
  #appliesToCopy(ownClass: OwnClass, registration: Registration): boolean {
    const { module, mention } = registration
    if (mention.depth === 0) return false
    if (isInMethod(ownClass, registration)) return true
    if (isOfDefinition(ownClass, registration)) return false
    const sources = sourcesOf([this.#job])
    // The functions of a class include the static ones, which the program may have called.
    return mention.functions.some(
      range =>
        !(module === ownClass.module && range.start === ownClass.start) && sources.has(textAt(module, range)),
    )
  }

  /** Whether tasks may ask for this registration in a registry that starts empty on a worker. */
  isAsked({ registry, kind }: Registration): boolean {
    if (kind === 'lookup') return false
    if (registry.kind === 'metadata') return this.#readsMetadata
    if (registry.kind === 'variable')
      return this.#isRemade(registry.variable) && !this.#isCopied(registry.variable)
    // Decorators often write to `Reflect`, where any package can read.
    const { root } = registry
    if (kind === 'decorator' || root === undefined) return true
    const roots = new Set([
      ...this.#closures.flatMap(({ packages }) => packages.map(each => each.root)),
      ...[...this.#running()].flatMap(packagesOf).map(({ place }) => place?.root),
    ])
    return roots.has(root) || roots.values().some(each => each !== undefined && areRelated(root, each))
  }

  /** A registry that a module reads is serialized apart from the functions, with another copy of the class. */
  #holdsOtherCopy(
    { registry, kind }: Registration,
    ownClass: OwnClass,
    copy: TracedClosure | undefined,
  ): boolean {
    if (registry.kind !== 'variable' || kind === 'lookup') return false
    return this.#groups.some(({ copies }) => {
      const closure = copies.get(registry.variable)
      return closure !== undefined && closure !== copy && isIn(ownClass)(closure)
    })
  }

  /** Whether workers get this variable from a module or from `everywhere`, and tasks use it. */
  #isRemade(variable: TopLevelVariable): boolean {
    if (this.#groups.some(({ reach }) => reach.variables.has(variable))) return true
    if (this.#setup.calls.length === 0) return false
    indexScopesOf(this.#job.closures.flatMap(({ trace }) => trace.functions))
    const from = resultMemberName(Object(valueOf(variable)?.is))?.from
    return this.#closures.some(({ nodes }) => nodes.some(node => isImported(node) && node.from === from))
  }

  #isCopied(variable: TopLevelVariable): boolean {
    return this.#groups.some(({ reach }) => reach.copied.has(variable))
  }

  #running(): Set<OwnModule> {
    return withImports(
      ...this.#groups.flatMap(({ modules, classModules }) => [...modules, ...classModules.keys()]),
    )
  }
}

function isImported(node: Node): node is Node & { kind: 'imported' } {
  return node.kind === 'imported'
}

function isIn({ type }: OwnClass): (closure: TracedClosure) => boolean {
  return ({ trace }) => trace.functions.includes(type)
}

function readsMetadataIn({ reach }: CaptureGroup): boolean {
  return reach.mentions
    .values()
    .some(({ mention: { name, members } }) => name === 'Reflect' && METADATA_READERS.test(members[0] ?? ''))
}

function sourcesOf(groups: readonly CapturedGroup[]): Set<string> {
  return new Set(
    groups.flatMap(({ closures }) => closures.flatMap(({ trace }) => trace.functions.map(textOf))),
  )
}

function textAt(module: OwnModule, { start, end }: Range): string {
  return module.text.slice(start, end)
}
