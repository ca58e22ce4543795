// Screens that the first page does not wait for. Their script is loaded at once and not on demand, because a page whose
// node has died could not load it.
import type { FunctionComponent } from "preact";
import { Store, useStore } from "../lib/store";

type Deferred = typeof import("./deferred");

const loaded = new Store<Deferred | undefined>(undefined);

/** provide receives the second script. main.tsx loads it, so that no screen imports the screens that use it. */
export const provide = (script: Deferred) => loaded.set(script);

function later<Name extends keyof Deferred>(name: Name) {
  return ((props: object) => {
    const Screen = useStore(loaded)?.[name] as FunctionComponent | undefined;
    return Screen && <Screen {...props} />;
  }) as Deferred[Name];
}

export const BatchCards = later("BatchCards");
export const MenuEditor = later("MenuEditor");
export const VoiceMenus = later("VoiceMenus");
export const Blacklist = later("Blacklist");
export const Branches = later("Branches");
export const Company = later("Company");
export const OutgoingMail = later("OutgoingMail");
export const Palette = later("Palette");
export const CDRs = later("CDRs");
export const Records = later("Records");
export const Calls = later("Calls");
export const ForgotPassword = later("ForgotPassword");
export const HeaderTrial = later("HeaderTrial");
export const TrialLink = later("TrialLink");
export const Help = later("Help");
export const ImportWizard = later("ImportWizard");
export const Invoices = later("Invoices");
export const InvoicesOf = later("InvoicesOf");
export const Offer = later("Offer");
export const OriginGroups = later("OriginGroups");
export const SetPrice = later("SetPrice");
export const RemovePrice = later("RemovePrice");
export const ActionPreview = later("ActionPreview");
export const RateVersions = later("RateVersions");
export const RoutesPreview = later("RoutesPreview");
export const SettingsPreview = later("SettingsPreview");
export const OnlinePaymentList = later("OnlinePaymentList");
export const OnlinePayments = later("OnlinePayments");
export const PayOnline = later("PayOnline");
export const Parameters = later("Parameters");
export const OwnConnections = later("OwnConnections");
export const PortalHome = later("PortalHome");
export const Player = later("Player");
export const Profile = later("Profile");
export const RatingRuns = later("RatingRuns");
export const Reconcile = later("Reconcile");
export const Reports = later("Reports");
export const Statements = later("Statements");
export const Audit = later("Audit");
export const History = later("History");
export const ResetPassword = later("ResetPassword");
export const SingleSignOn = later("SingleSignOn");
export const Resources = later("Resources");
export const BillingZone = later("BillingZone");
export const TimeZone = later("TimeZone");
export const Invite = later("Invite");
export const NewLogin = later("NewLogin");
export const LoginsOf = later("LoginsOf");
export const Create = later("Create");
export const Settings = later("Settings");
export const Checklist = later("Checklist");
export const Purchases = later("Purchases");
export const Sessions = later("Sessions");
export const SimulateLink = later("SimulateLink");
export const Simulator = later("Simulator");
export const WebPhone = later("WebPhone");
export const Sounds = later("Sounds");
export const StoredData = later("StoredData");
export const Tokens = later("Tokens");
export const Traceback = later("Traceback");
export const Upgrade = later("Upgrade");
export const DIDsOf = later("DIDsOf");
export const NewCarrier = later("NewCarrier");
export const NewCustomer = later("NewCustomer");
export const NewReseller = later("NewReseller");
export const NewTrunk = later("NewTrunk");
export const TestCall = later("TestCall");
export const WarningQuestion = later("WarningQuestion");
export const Deletion = later("Deletion");
export const ReadinessOf = later("ReadinessOf");
export const Inventory = later("Inventory");
export const ObjectFiles = later("ObjectFiles");
export const OwnDIDs = later("OwnDIDs");
export const WebhookAddress = later("WebhookAddress");
export const Ladder = later("Ladder");
