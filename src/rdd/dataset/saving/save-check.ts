/** SQL adds `problem`: why a table refuses a save. `Rows` is `this`, since checking `T` would make RDDs invariant. */
// oxlint-disable-next-line no-unused-vars -- The merged declaration uses the parameters.
export interface SaveCheck<Rows, Name, Options> {}

/** The name of a table that the rows fit. Otherwise the problem takes its place, so that the compiler prints it. */
export type FittingName<Rows, Name, Options> = OrElse<SaveCheck<Rows, Name, Options>['problem'], Name>
type OrElse<Type, Fallback> = [Type] extends [never] ? Fallback : Type

/** Accepts exactly what `All` does, and infers `Given`. A plain type parameter would accept unknown options. */
export type GivenOptions<Given, All> = All | (All & Pick<Given, keyof Given & keyof All>)
