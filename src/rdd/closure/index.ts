export {
  capture,
  captureTraced,
  captureValue,
  type CaptureOptions,
  type TracedClosure,
} from './capture/capture.ts'
export { checkSerializableClass } from './capture/capture-origins.ts'
export { freeVariables, type VariableUse } from './syntax/free-variables.ts'
export { decodeClosure, encodeClosure } from './closure-codec.ts'
export type { CapturedClosure, CapturedState, ClosureLinks } from './closure-graph.ts'
export { isPlainData } from './capture/plain-data.ts'
export { withoutHelperNames } from './revive/parsing-calls.ts'
export { reviveClosure, reviveValue, type ReviveContext } from './revive/revive.ts'
export { packagesInBytes, SharedHandle, type SharedPort, type ShippedHandle } from './shared-handle.ts'
export {
  distinctNeeds,
  packageMissing,
  Packages,
  usePackagesOf,
  type PackageNeed,
} from './packages/packages.ts'
export { statelessFunction } from './syntax/stateless.ts'
export { onlyKeys, tokeniserOf, type Tokeniser } from './syntax/tokeniser.ts'
export { linkClosures } from './capture/link-closures.ts'
export { childrenOf } from './syntax/simple-syntax.ts'
export { findPackage } from './packages/package-files.ts'
export { undeclaredAdvice, undeclaredPackage } from './packages/undeclared-package.ts'
