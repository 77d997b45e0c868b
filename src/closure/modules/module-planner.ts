import { isAbsolute } from 'node:path'
import type { CaptureOptions, TracedClosure } from '../capture/capture.ts'
import { environmentWarnings } from '../capture/environment-reads.ts'
import { declaredClosures } from './declared-class.ts'
import { expectedStatics } from '../classes/package-statics.ts'
import {
  hasMetadataSymbol,
  polyfillModules,
  polyfillPackages,
  usesMetadataSymbol,
} from '../classes/polyfills.ts'
import { encodeClosure } from '../closure-codec.ts'
import { settingsMissing } from '../forbidden-effects.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import { distinctDependencies, dependenciesOf } from '../packages/packages.ts'
import { indexScopesOf } from '../program/scope-index.ts'
import { nextSources } from '../program/next-sources.ts'
import { ownModules, type OwnModule } from '../program/own-modules.ts'
import { covers } from '../program/path-uses.ts'
import { isPassed } from '../program/progress.ts'
import type { SharedHandle } from '../shared-handle.ts'
import {
  THIS_THREAD,
  type EverywhereStep,
  type ModuleStep,
  type VariableCopy,
  type WorkerModules,
} from '../worker-modules.ts'
import type { CaptureGroup } from './capture-group.ts'
import { constantStates } from './constant-states.ts'
import { everywhereCalls, type EverywhereCall } from './everywhere.ts'
import { missingFiles } from './missing-files.ts'
import {
  changesWhileLoading,
  copyWarnings,
  environmentReadsOf,
  nondeterminismWarnings,
  unsentChanges,
} from './module-warnings.ts'
import { Reachability } from './reachability.ts'
import { repeatedSetting } from './repeated-settings.ts'
import {
  bareRegistrations,
  endOfSettings,
  isCertain,
  isLate,
  isOrdinaryCall,
  isRepeatable,
  settingRefusal,
  settingsOf,
  settingWarning,
  type Setting,
} from './settings.ts'
import { shipmentOf, type Shipment } from './shipping.ts'
import { forbiddenIn, packagesOf, startsProgram, withImports } from './top-level.ts'
import type { PackageDependency } from '../package-dependency.ts'

/**
 * Decides which of the program's modules a worker must run before a job's tasks: those that create a value that cannot
 * be copied, and those that configure a package that the job uses. `captureJob` does this when an action builds its
 * plan. Modules run in the program's import order, and entry files never run: workers only repeat their settings.
 */

export interface JobModules {
  workers: WorkerModules
  packages: PackageDependency[]
  files: string[]
  /** The broadcasts and accumulators that copied variables refer to. */
  handles: SharedHandle[]
  /** What tasks may lack on a peer of 0.8.0. */
  upgradeWarnings: string[]
  /** The program has evidently changed an instance whose fields such a peer ignores. */
  needsFields: boolean
}

export class ModulePlanner {
  readonly #all = ownModules()
  readonly #group: CaptureGroup
  readonly #closures: readonly TracedClosure[]
  readonly #options: CaptureOptions
  /** The job's `CaptureGroup`, and one for each `everywhere` call. */
  readonly #groups: CaptureGroup[]
  /** The closures of copied variables and `everywhere` calls, whose warnings no operator has reported. */
  readonly #others: TracedClosure[]
  /** Modules from which values are taken, with their imports. */
  readonly #needed: Set<OwnModule>
  /** Modules that run because they configure packages or register classes. */
  readonly #configuring: Set<OwnModule>
  readonly #settings = new Reachability()
  readonly #settingsEnds = new Map<OwnModule, [line: number, column: number]>()
  /** The settings of modules that workers cannot run. */
  readonly #repeated: Shipment[] = []
  readonly #refusals: string[] = []
  /** The folders of the packages that tasks use. */
  readonly #used: Set<string | undefined>
  /** The sources of a Next.js server, which workers cannot run. */
  readonly #bundled: OwnModule[]
  readonly #warnings: string[] = []
  #isIndexed = false

  constructor(
    group: CaptureGroup,
    closures: readonly TracedClosure[],
    options: CaptureOptions,
    declared: readonly PackageDependency[],
  ) {
    this.#group = group
    this.#closures = closures
    this.#options = options
    this.#groups = [group, ...everywhereCalls.map(call => call.group)]
    this.#others = [
      ...everywhereCalls.map(({ closure }) => closure),
      ...this.#groups.flatMap(({ copies }) => [...copies.values()]),
    ]
    this.#needed = withImports(...this.#groups.flatMap(({ modules }) => [...modules]))
    this.#configuring = new Set(this.#groups.flatMap(({ classModules }) => [...classModules.keys()]))
    const named = [...closures, ...this.#others].flatMap(({ packages }) => packages)
    const imported = [...withImports(...this.#needed, ...this.#configuring)]
      .flatMap(packagesOf)
      .flatMap(dependenciesOf)
    const used = [...named, ...declared, ...imported]
    this.#used = new Set(used.map(({ root }) => root))
    this.#bundled = nextSources(this.#all, [...new Set(used.map(({ name }) => name))])
  }

  plan(roots: ReadonlySet<unknown>): { modules: JobModules | undefined; warnings: string[] } {
    for (const module of this.#all) this.#findSettings(module)
    for (const module of this.#bundled) this.#refuseSettings(module)
    for (const [module, packages] of bareRegistrations(this.#all)) {
      if (!packages.some(this.#isUsed) || !isRunnable(module)) continue
      this.#configuring.add(module)
      // Any of its lines may register a class.
      this.#settingsEnds.set(module, [module.text.split('\n').length + 1, 1])
    }
    for (const module of polyfillModules()) if (isRunnable(module)) this.#configuring.add(module)
    this.#addConflictingModules()
    const running = withImports(...this.#needed, ...this.#configuring)
    const polyfills = polyfillPackages(this.#all, running).map((name): ModuleStep => ({
      kind: 'package',
      name,
    }))
    const steps = [
      ...polyfills,
      ...this.#moduleSteps(),
      ...this.#repeated.map(({ module: { url } }): ModuleStep => ({
        kind: 'module',
        url,
        isNeeded: true,
        isOffline: true,
        isWarned: false,
      })),
      ...everywhereCalls.map(call => this.#everywhereStep(call)),
    ]
    const paths = [...this.#closures, ...this.#others].flatMap(({ trace }) => trace.paths)
    const statics = this.#options.runtimeEnv?.modules === 'import' ? [] : expectedStatics(this.#used)
    if (
      steps.length + paths.length + statics.length + this.#refusals.length === 0 &&
      !usesMetadataSymbol(this.#closures, this.#options)
    )
      return { modules: undefined, warnings: this.#warnings }
    this.#indexScopes()
    const shipped = new Set(running)
    for (const module of shipped)
      for (const lazy of module.imported(true)) if (!lazy.isEntry) shipped.add(lazy)
    const shipments = [...[...shipped].map(shipmentOf), ...this.#repeated]
    this.#warnings.push(...shipments.flatMap(({ warnings }) => warnings))
    this.#warn(running)
    const patterns = this.#options.runtimeEnv?.files ?? []
    const missing = missingFiles(this.#reaches(), running, patterns)
    this.#warnings.push(...missing.warnings)
    // A pattern sends its own files, and leaves out the secrets among them.
    const unasked = paths.filter(
      ({ source, reason }) =>
        reason === undefined && !patterns.some(each => covers(each, { path: source, isComputed: false })),
    )
    const files = [
      ...shipments.flatMap(each => each.files),
      ...missing.files,
      ...unasked.map(({ source }) => source),
    ]
    const changed = this.#changedConstants(running, roots)
    const packages = distinctDependencies([
      ...shipments.flatMap(each => each.packages),
      ...this.#others.flatMap(each => each.packages),
      ...steps.flatMap(step => (step.kind === 'package' ? dependenciesOf(step.name) : [])),
    ])
    const classes = [...(this.#options.classes ?? [])].flatMap(([type, id]) => {
      const variable = this.#group.reach.byValue.get(type)
      return variable === undefined ? [] : [{ id, url: variable.module.url, name: variable.name }]
    })
    const workers = {
      thread: THIS_THREAD,
      modules: shipments.map(({ module }) => module),
      steps,
      copies: [...copiesOf(this.#group), ...changed.copies],
      classes,
      variablesRead: this.#variablesRead(running),
      states: changed.states,
      ...(statics.length > 0 && { statics }),
      paths,
      refusals: [...this.#refusals, ...missing.refusals],
      ...(hasMetadataSymbol() && { hasMetadataSymbol: true }),
    }
    const handles = [...this.#group.copies.values()].flatMap(({ shared }) => shared)
    const upgradeWarnings = [
      ...changed.upgradeWarnings,
      ...unasked
        .filter(({ path }) => isAbsolute(path))
        .map(
          ({ path }) =>
            `a peer of 0.8.0 reads its own ${path}; if it has none, use runtimeEnv.files and a relative path`,
        ),
    ]
    return {
      modules: { workers, packages, files, handles, upgradeWarnings, needsFields: changed.needsFields },
      warnings: this.#warnings,
    }
  }

  /** Lazy, so that a job without module steps does not pay for the inspector. */
  #indexScopes(): void {
    if (this.#isIndexed) return
    this.#isIndexed = true
    indexScopesOf(this.#closures.flatMap(({ trace }) => trace.functions))
  }

  #isUsed = ({ place }: PackageReference): boolean => this.#used.has(place?.root)

  #findSettings(module: OwnModule): void {
    const { settings = [], late = [] } = Object.groupBy(
      settingsOf(module).filter(setting => this.#isUsed(setting.package)),
      setting => (isLate(module, setting) ? 'late' : 'settings'),
    )
    // Tasks begin when the module has loaded, and nothing waits for these.
    for (const setting of late) this.#repeat(module, setting, late)
    // This option turns off the warnings about changes to imported constants, so it runs the modules that make them.
    const isImporter =
      this.#options.runtimeEnv?.modules === 'import' &&
      (packagesOf(module).some(this.#isUsed) ||
        this.#groups.some(({ reach }) => changesWhileLoading(module, reach)))
    if (settings.length === 0 && !isImporter) return
    this.#indexScopes()
    const possible = settings.filter(setting => !isOrdinaryCall(setting))
    if (!isRunnable(module)) {
      for (const setting of possible) this.#repeat(module, setting, settings)
      return
    }
    this.#configuring.add(module)
    for (const { mention } of settings) this.#settings.run(module, mention.statement)
    // A call that only makes a value is no reason to fail the job.
    const needed = possible.filter(({ effect }) => !effect.isResultUsed)
    if (needed.length > 0) this.#settingsEnds.set(module, endOfSettings(module, needed))
  }

  /** Has workers repeat a setting of a module that they cannot run. If it is certain and they cannot, they refuse the job. */
  #repeat(module: OwnModule, setting: Setting, all: readonly Setting[]): void {
    const { mention, package: name } = setting
    // A cell may have failed before the line, and cannot be taken back.
    const hasRun = module.format !== 'cell' && isRepeatable(setting) ? isPassed(module, mention) : undefined
    if (hasRun === false) return
    if (hasRun === true) {
      const repeated = repeatedSetting(module, setting)
      if (repeated !== undefined) this.#repeated.push(repeated)
      else if (isCertain(setting)) this.#refusals.push(settingRefusal(module, setting))
      // Workers call the functions of `everywhere` later, so one of these may undo the setting.
      const mayConflict = everywhereCalls.some(({ closure }) =>
        closure.packages.some(({ root }) => root === name.place?.root),
      )
      if (repeated !== undefined && !mayConflict) return
    }
    // The call of `main()` need not say again what is said of a line inside it.
    if (all.some(each => each !== setting && each.mention === setting.effect.mention)) return
    this.#warnings.push(settingWarning(module, setting))
  }

  /** Nothing shows whether a module in a bundle has run, so workers cannot repeat its settings. */
  #refuseSettings(module: OwnModule): void {
    for (const setting of settingsOf(module)) {
      if (!this.#isUsed(setting.package) || isOrdinaryCall(setting)) continue
      if (isCertain(setting)) this.#refusals.push(settingRefusal(module, setting))
      else this.#warnings.push(settingWarning(module, setting))
    }
  }

  /**
   * A module that runs may also configure a package that only a later job uses. The other modules that configure it run now
   * too, or they would run after this one and override it.
   */
  #addConflictingModules(): void {
    const configured = (module: OwnModule): (string | undefined)[] =>
      settingsOf(module).map(setting => setting.package.place?.root)
    for (let before = 0; before !== this.#configuring.size;) {
      before = this.#configuring.size
      const running = withImports(...this.#configuring)
      const roots = new Set([...running].flatMap(configured))
      for (const module of this.#all)
        if (!running.has(module) && configured(module).some(root => roots.has(root)) && isRunnable(module))
          this.#configuring.add(module)
    }
  }

  /** In the program's evaluation order. Includes side-effect imports of used packages, from any module. */
  #moduleSteps(): ModuleStep[] {
    const steps: ModuleStep[] = []
    const visited = new Set<OwnModule>()
    const visit = (module: OwnModule): void => {
      if (visited.has(module)) return
      visited.add(module)
      for (const { specifier, isStatic, isBare } of module.syntax.dependencies) {
        const target = isStatic ? module.target(specifier) : undefined
        if (target?.kind === 'own') visit(target.module)
        if (target?.kind === 'package' && isBare && this.#isUsed(target.name))
          steps.push({ kind: 'package', name: target.name })
      }
      if (this.#configuring.has(module) || this.#groups.some(({ modules }) => modules.has(module)))
        steps.push(this.#moduleStep(module))
    }
    const entries = this.#all.filter(({ isEntry }) => isEntry)
    for (const module of [...entries, ...this.#all, ...this.#bundled]) visit(module)
    return steps
  }

  #moduleStep(module: OwnModule): ModuleStep {
    const classes = [...new Set(this.#groups.flatMap(group => [...(group.classModules.get(module) ?? [])]))]
    const isOffline = classes.length > 0 && !this.#needed.has(module)
    const [forbidden] = [...withImports(module)].flatMap(each =>
      this.#needed.has(each) ? [] : (forbiddenIn(each, { mayConnect: false }) ?? []),
    )
    if (forbidden !== undefined) this.#warnings.push(settingsMissing(forbidden))
    const settingsEnd = this.#settingsEnds.get(module)
    return {
      kind: 'module',
      url: module.url,
      isNeeded: isOffline || this.#needed.has(module),
      isWarned: forbidden !== undefined,
      ...(isOffline && { isOffline }),
      ...(classes.length > 0 && { classes }),
      ...(settingsEnd !== undefined && { settingsEnd }),
    }
  }

  #everywhereStep({ id, key, place, isOfCell, closure, group }: EverywhereCall): EverywhereStep {
    // A cell cannot be undone, so one that fails on workers must not fail all later jobs.
    const users = [
      ...this.#closures,
      ...this.#group.copies.values(),
      ...declaredClosures(this.#options).values(),
    ]
    const isNeeded =
      !isOfCell ||
      users.some(({ nodes }) => nodes.some(node => node.kind === 'imported' && node.from === id)) ||
      // It may register a class that the job uses.
      group.reach.classes.keys().some(variable => this.#group.reach.classes.has(variable))
    return {
      kind: 'everywhere',
      id,
      key,
      place,
      closure: encodeClosure(closure),
      copies: copiesOf(group),
      isNeeded,
    }
  }

  #reaches(): Reachability[] {
    return [...this.#groups.map(({ reach }) => reach), this.#settings]
  }

  #variablesRead(running: ReadonlySet<OwnModule>): string[] {
    const reached = this.#reaches().flatMap(({ mentions }) => [...mentions.values()])
    const reads = [
      ...environmentReadsOf(reached, () => [...running].map(({ text }) => text)),
      ...everywhereCalls.flatMap(({ closure }) => closure.environment),
    ]
    return [...new Set(reads.map(({ name }) => name))]
  }

  #warn(running: ReadonlySet<OwnModule>): void {
    const { runtimeEnv } = this.#options
    const reads = [
      ...this.#others.flatMap(({ environment }) => environment),
      ...[...running].flatMap(module =>
        environmentReadsOf(
          module.syntax.mentions.map(mention => ({ module, mention })),
          () => [module.text],
        ),
      ),
    ]
    this.#warnings.push(
      ...environmentWarnings(reads, runtimeEnv?.envVars),
      ...[...this.#group.copies.values()].flatMap(({ warnings }) => warnings),
      // A class was copied at its operator, which has reported such changes. Decorators make many while modules load.
      ...(this.#group.classModules.size === 0 ? copyWarnings(this.#group.reach) : []),
      ...this.#reaches().flatMap(nondeterminismWarnings),
    )
  }

  #changedConstants(
    running: ReadonlySet<OwnModule>,
    roots: ReadonlySet<unknown>,
  ): ReturnType<typeof constantStates> {
    if (this.#options.runtimeEnv?.modules === 'import') return constantStates([], this.#options)
    const reaches = this.#groups.map(({ reach }) => reach)
    const { changes, warnings, refusals } = unsentChanges(this.#all, {
      reaches,
      settings: this.#settings,
      running,
      roots,
    })
    const changed = constantStates(changes, this.#options)
    this.#warnings.push(...changed.warnings, ...warnings)
    this.#refusals.push(...refusals)
    return changed
  }
}

function isRunnable(module: OwnModule): boolean {
  return ![...withImports(module)].some(each => each.isEntry || startsProgram(each))
}

/** Dependencies come before the variables that refer to them. */
function copiesOf({ copies }: CaptureGroup): VariableCopy[] {
  return [...copies].reverse().map(([{ module, name, isConstant }, closure]) => ({
    url: module.url,
    name,
    isConstant,
    closure: encodeClosure(closure),
  }))
}
