/**
 * Closure serialization. It reads a function's free variables through the V8 inspector, encodes them with its source, and
 * rebuilds the function on a worker. Values that cannot be copied are imported there, from packages or the program's modules.
 *
 * Read first: `closure-graph.ts`, `capture/capture.ts`, `deserialize/deserialize.ts`.
 */

import type * as ModuleRunner from './worker/module-runner.ts'

/** @internal Only tests and benchmarks capture a value without its functions. */
export { capture } from './capture/capture.ts'
export { captureTraced, type CaptureOptions, type TracedClosure } from './capture/capture.ts'
export { checkLostClass } from './classes/lost-class.ts'
export { broadcastClassWarnings, checkBroadcastClasses } from './modules/broadcast-classes.ts'
export { captureSelfContained, classesOf, sharesObjects } from './classes/self-contained.ts'
export { captureDeclared, copyOfDeclared } from './modules/declared-class.ts'
export { checkSerializableClass } from './capture/capture-origins.ts'
export { freeVariables, type VariableUse } from './syntax/free-variables.ts'
export { decodeClosure, encodeClosure } from './closure-codec.ts'
export type { CapturedClosure, CapturedState, ClosureLinks } from './closure-graph.ts'
export { isPlainData } from './capture/plain-data.ts'
export { withoutHelperNames } from './deserialize/parsing-calls.ts'
export { deserializeClosure, deserializeValue, type DeserializeContext } from './deserialize/deserialize.ts'
export { isCaptured, recordCaptured } from './deserialize/captured-objects.ts'
export { pure, pureNodes } from './pure.ts'
export { PLAIN_VALUE, SharedHandle, type SharedPort, type ShippedHandle } from './shared-handle.ts'
export { packagesInBytes } from './package-dependency.ts'
export { distinctDependencies, packageMissing, Packages, usePackagesOf } from './packages/packages.ts'
export type { PackageDependency } from './package-dependency.ts'
export { secondParameterOf } from './syntax/comparator.ts'
export { checkLostChanges } from './capture/lost-changes.ts'
export { assignsCaptured, capturesObjects, statelessFunction } from './traits/captured-state.ts'
export { isGenerator, mayWait } from './traits/may-wait.ts'
export { declaredIn, lateChangeOf, mayReuseObjects, registeredClassesOf } from './traits/object-use.ts'
export { reusableSource } from './traits/reusable-source.ts'
export { returnsCollection } from './traits/sync-result.ts'
export { onlyKeys, tokeniserOf, type Tokeniser } from './traits/tokeniser.ts'
export { seemsVolatile, usesUnseenCode } from './traits/volatility.ts'
export type { Comparison, RowCondition } from './analysis/row-condition.ts'
export { linkClosures, type CaptureTrace } from './capture/link-closures.ts'
export { childrenOf, memberName } from './syntax/simple-syntax.ts'
export { functionSyntax, type FunctionSyntax } from './syntax/function-syntax.ts'
export type { Variable } from './syntax/scopes.ts'
export { inspector, type FunctionEnvironment } from './function-inspector.ts'
export { isNamespace, isNativeText, isObject, textOf } from './value-shape.ts'
export { findPackage } from './packages/package-files.ts'
export { undeclaredAdvice, undeclaredPackage } from './packages/undeclared-package.ts'
export { taskReadWarnings } from './capture/environment-reads.ts'
export { unwatched, watchedCallback } from './environment/environment-watch.ts'
export { JobReads } from './environment/job-reads.ts'
export { everywhere } from './modules/everywhere.ts'
export { captureFunction, captureJob, mergeModules, type JobModules } from './modules/job-modules.ts'
export { registerColumnMap, type ColumnOf } from './stack-frames.ts'
export { withOriginalPositions } from './profiles/profile-positions.ts'
export { recordCellImport } from './program/scope-index.ts'
export { markEntry, registerCell } from './program/own-modules.ts'
export { programFiles, type ProgramFiles } from './program/program-files.ts'
export { preloadPackages } from './deserialize/preload.ts'
export { THIS_THREAD, type WorkerModules } from './worker-modules.ts'

/** Only workers that run modules load this. */
export async function moduleRunner(): Promise<typeof ModuleRunner> {
  return await import('./worker/module-runner.ts')
}
