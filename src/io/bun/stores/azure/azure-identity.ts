/** The parts of Azure's library that are used. Naming them lets the bundler leave out the rest. */
export {
  EnvironmentCredential,
  ManagedIdentityCredential,
  WorkloadIdentityCredential,
} from "@azure/identity";
