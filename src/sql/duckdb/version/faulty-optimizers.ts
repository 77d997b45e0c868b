/** The optimizers that give wrong results in the pinned version of DuckDB. Every instance disables them. */
export const FAULTY_OPTIMIZERS: readonly string[] = [
  // It computes the input of a window twice, with other values of random() and volatile udfs.
  'window_self_join',
  // With a bound on row_number(), it keeps the wrong rows if the sort column has NULLs or the call has its own ORDER BY.
  'top_n_window_elimination',
]
