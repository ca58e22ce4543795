// The screens of the second script. Import them from "./later", so that they stay out of the first script.
export { Profile, Sessions, Tokens } from "./access";
export { Blacklist } from "./blacklist";
export { Calls } from "./calls";
export { BatchCards } from "./cards";
export { MenuEditor } from "./menu-editor";
export { HeaderTrial, TrialLink } from "./header-trial";
export { Help } from "./help";
export { Resources, StoredData } from "./hosts";
export { Parameters } from "./parameters";
export { ForgotPassword, ResetPassword } from "./password-reset";
export { ImportWizard } from "./rates-import";
export { Offer } from "./rates-offer";
export { Reconcile } from "./reconcile";
export { Player } from "./recording";
export { Trend } from "./reports-trend";
export { Sounds } from "./sounds";
export { Traceback } from "./traceback";
export { Upgrade } from "./upgrade";
