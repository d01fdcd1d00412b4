# Generated from aws-iam-*.json by "go generate ./internal/cloud/aws". DO NOT EDIT.
#
#   aws cloudformation deploy --stack-name ichor --template-file docs/reference/aws-account.yaml --capabilities CAPABILITY_NAMED_IAM
AWSTemplateFormatVersion: "2010-09-09"
Description: The permissions of the Ichor worker, and the permissions boundary of the roles that it creates.
Parameters:
  WorkerRole:
    Type: String
    Default: ""
    Description: The name of an existing role that gets the worker's policies. If it is empty, the stack creates the user ichor.
  ExtraBoundaryActions:
    Type: CommaDelimitedList
    Default: ""
    Description: Further actions that the roles of clusters may be granted, such as s3:GetObject,sqs:SendMessage.
Conditions:
  CreatesUser: !Equals [!Ref WorkerRole, ""]
  HasExtraActions: !Not [!Equals [!Join ["", !Ref ExtraBoundaryActions], ""]]
  InChina: !Equals [!Ref "AWS::Partition", aws-cn]
Resources:
  User:
    Type: AWS::IAM::User
    Condition: CreatesUser
    Properties:
      UserName: ichor
  Policy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      ManagedPolicyName: ichor
      Users: !If [CreatesUser, [!Ref User], !Ref "AWS::NoValue"]
      Roles: !If [CreatesUser, !Ref "AWS::NoValue", [!Ref WorkerRole]]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: Read
            Effect: Allow
            Action:
              - "ec2:DescribeAccountAttributes"
              - "ec2:DescribeAddresses"
              - "ec2:DescribeImages"
              - "ec2:DescribeInstanceTypeOfferings"
              - "ec2:DescribeInstanceTypes"
              - "ec2:DescribeInstances"
              - "ec2:DescribeInternetGateways"
              - "ec2:DescribeNetworkInterfaces"
              - "ec2:DescribePlacementGroups"
              - "ec2:DescribeRouteTables"
              - "ec2:DescribeSecurityGroups"
              - "ec2:DescribeSnapshots"
              - "ec2:DescribeSpotInstanceRequests"
              - "ec2:DescribeSubnets"
              - "ec2:DescribeVolumes"
              - "ec2:DescribeVpcAttribute"
              - "ec2:DescribeVpcs"
              - "elasticloadbalancing:DescribeListeners"
              - "elasticloadbalancing:DescribeLoadBalancers"
              - "elasticloadbalancing:DescribeTags"
              - "elasticloadbalancing:DescribeTargetGroupAttributes"
              - "elasticloadbalancing:DescribeTargetGroups"
              - "elasticloadbalancing:DescribeTargetHealth"
              - "pricing:GetProducts"
            Resource: "*"
          - Sid: ReadQuotas
            Effect: Allow
            Action: "servicequotas:GetServiceQuota"
            Resource:
              - !Sub "arn:${AWS::Partition}:servicequotas:*:*:ec2/*"
              - !Sub "arn:${AWS::Partition}:servicequotas:*:*:elasticloadbalancing/*"
              - !Sub "arn:${AWS::Partition}:servicequotas:*:*:vpc/*"
          - Sid: CreateWithIdentity
            Effect: Allow
            Action:
              - "ec2:CreateInternetGateway"
              - "ec2:CreatePlacementGroup"
              - "ec2:CreateRouteTable"
              - "ec2:CreateSecurityGroup"
              - "ec2:CreateSubnet"
              - "ec2:CreateVpc"
              - "ec2:RunInstances"
            Resource:
              - !Sub "arn:${AWS::Partition}:ec2:*:*:instance/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:internet-gateway/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:network-interface/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:placement-group/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:route-table/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:security-group/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:subnet/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:volume/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:vpc/*"
            Condition:
              "Null":
                aws:RequestTag/ichor/cluster: "false"
          - Sid: CreateInsideOf
            Effect: Allow
            Action:
              - "ec2:CreateRouteTable"
              - "ec2:CreateSecurityGroup"
              - "ec2:CreateSubnet"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:vpc/*"
          - Sid: LaunchFrom
            Effect: Allow
            Action: "ec2:RunInstances"
            Resource:
              - !Sub "arn:${AWS::Partition}:ec2:*:*:placement-group/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:security-group/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:subnet/*"
              - !Sub "arn:${AWS::Partition}:ec2:*::image/*"
          - Sid: TagWhatIsCreated
            Effect: Allow
            Action: "ec2:CreateTags"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:*/*"
            Condition:
              "StringEquals":
                ec2:CreateAction:
                  - "CreateInternetGateway"
                  - "CreatePlacementGroup"
                  - "CreateRouteTable"
                  - "CreateSecurityGroup"
                  - "CreateSubnet"
                  - "CreateVpc"
                  - "RunInstances"
          - Sid: OwnResources
            Effect: Allow
            Action:
              - "ec2:AssociateRouteTable"
              - "ec2:AttachInternetGateway"
              - "ec2:AuthorizeSecurityGroupIngress"
              - "ec2:CreateRoute"
              - "ec2:DeleteInternetGateway"
              - "ec2:DeletePlacementGroup"
              - "ec2:DeleteRouteTable"
              - "ec2:DeleteSecurityGroup"
              - "ec2:DeleteSubnet"
              - "ec2:DeleteVolume"
              - "ec2:DeleteVpc"
              - "ec2:DetachInternetGateway"
              - "ec2:DisassociateRouteTable"
              - "ec2:ModifyInstanceMetadataOptions"
              - "ec2:ModifySubnetAttribute"
              - "ec2:ModifyVpcAttribute"
              - "ec2:RebootInstances"
              - "ec2:RevokeSecurityGroupIngress"
              - "ec2:StartInstances"
              - "ec2:TerminateInstances"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:*/*"
            Condition:
              "Null":
                aws:ResourceTag/ichor/cluster: "false"
          - Sid: CreateEndpoint
            Effect: Allow
            Action:
              - "elasticloadbalancing:CreateListener"
              - "elasticloadbalancing:CreateLoadBalancer"
              - "elasticloadbalancing:CreateTargetGroup"
            Resource:
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:loadbalancer/net/ichor-*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:targetgroup/ichor-*"
            Condition:
              "Null":
                aws:RequestTag/ichor/cluster: "false"
          - Sid: TagEndpoint
            Effect: Allow
            Action: "elasticloadbalancing:AddTags"
            Resource:
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:listener/net/ichor-*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:loadbalancer/net/ichor-*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:targetgroup/ichor-*"
            Condition:
              "StringEquals":
                elasticloadbalancing:CreateAction:
                  - "CreateListener"
                  - "CreateLoadBalancer"
                  - "CreateTargetGroup"
          - Sid: OwnEndpoint
            Effect: Allow
            Action:
              - "elasticloadbalancing:DeleteListener"
              - "elasticloadbalancing:DeleteLoadBalancer"
              - "elasticloadbalancing:DeleteTargetGroup"
              - "elasticloadbalancing:DeregisterTargets"
              - "elasticloadbalancing:ModifyTargetGroupAttributes"
              - "elasticloadbalancing:RegisterTargets"
              - "elasticloadbalancing:SetSubnets"
            Resource:
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:listener/net/ichor-*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:loadbalancer/net/ichor-*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:targetgroup/ichor-*"
            Condition:
              "Null":
                aws:ResourceTag/ichor/cluster: "false"
          - Sid: ImportImages
            Effect: Allow
            Action:
              - "ebs:StartSnapshot"
              - "ec2:CreateTags"
              - "ec2:RegisterImage"
            Resource:
              - !Sub "arn:${AWS::Partition}:ec2:*::image/*"
              - !Sub "arn:${AWS::Partition}:ec2:*::snapshot/*"
            Condition:
              "Null":
                aws:RequestTag/ichor/image: "false"
          - Sid: OwnImages
            Effect: Allow
            Action:
              - "ebs:CompleteSnapshot"
              - "ebs:PutSnapshotBlock"
              - "ec2:CreateTags"
              - "ec2:DeleteSnapshot"
              - "ec2:DeleteTags"
              - "ec2:DeregisterImage"
              - "ec2:RegisterImage"
            Resource:
              - !Sub "arn:${AWS::Partition}:ec2:*::image/*"
              - !Sub "arn:${AWS::Partition}:ec2:*::snapshot/*"
            Condition:
              "Null":
                aws:ResourceTag/ichor/image: "false"
          - Sid: ServiceLinkedRoles
            Effect: Allow
            Action: "iam:CreateServiceLinkedRole"
            Resource:
              - !Sub "arn:${AWS::Partition}:iam::*:role/aws-service-role/elasticloadbalancing.amazonaws.com/*"
              - !Sub "arn:${AWS::Partition}:iam::*:role/aws-service-role/spot.amazonaws.com/*"
            Condition:
              "StringEquals":
                iam:AWSServiceName:
                  - "elasticloadbalancing.amazonaws.com"
                  - "spot.amazonaws.com"
          - Sid: PassRoles
            Effect: Allow
            Action: "iam:PassRole"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:role/ichor-*"
            Condition:
              "StringEquals":
                iam:PassedToService: !If [InChina, [ec2.amazonaws.com, ec2.amazonaws.com.cn], ec2.amazonaws.com]
          - Sid: ReadRoles
            Effect: Allow
            Action:
              - "iam:GetInstanceProfile"
              - "iam:ListAttachedRolePolicies"
            Resource:
              - !Sub "arn:${AWS::Partition}:iam::*:instance-profile/*"
              - !Sub "arn:${AWS::Partition}:iam::*:role/ichor-*"
          - Sid: GiveAddonsTheirRights
            Effect: Allow
            Action:
              - "iam:AttachRolePolicy"
              - "iam:DetachRolePolicy"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:role/ichor-*"
            Condition:
              "ArnEquals":
                iam:PolicyARN:
                  - !Sub "arn:${AWS::Partition}:iam::*:policy/ichor-load-balancer-controller"
                  - !Sub "arn:${AWS::Partition}:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy"
  RolesPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      ManagedPolicyName: ichor-roles
      Users: !If [CreatesUser, [!Ref User], !Ref "AWS::NoValue"]
      Roles: !If [CreatesUser, !Ref "AWS::NoValue", [!Ref WorkerRole]]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: List
            Effect: Allow
            Action:
              - "ec2:DescribeIamInstanceProfileAssociations"
              - "iam:ListInstanceProfiles"
              - "iam:ListRoles"
            Resource: "*"
          - Sid: ReadPolicies
            Effect: Allow
            Action:
              - "iam:GetPolicy"
              - "iam:GetPolicyVersion"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:policy/*"
          - Sid: CreateAndChangeRolesWithinTheBoundary
            Effect: Allow
            Action:
              - "iam:AttachRolePolicy"
              - "iam:CreateRole"
              - "iam:DeleteRolePolicy"
              - "iam:DetachRolePolicy"
              - "iam:PutRolePolicy"
              - "iam:UpdateAssumeRolePolicy"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:role/ichor/*"
            Condition:
              "ArnEquals":
                iam:PermissionsBoundary: !Sub "arn:${AWS::Partition}:iam::*:policy/ichor-boundary"
          - Sid: ReadTagAndDeleteRoles
            Effect: Allow
            Action:
              - "iam:DeleteRole"
              - "iam:GetRolePolicy"
              - "iam:ListAttachedRolePolicies"
              - "iam:ListRolePolicies"
              - "iam:TagRole"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:role/ichor/*"
          - Sid: PassRolesToMachines
            Effect: Allow
            Action: "iam:PassRole"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:role/ichor/*"
            Condition:
              "StringEquals":
                iam:PassedToService: !If [InChina, [ec2.amazonaws.com, ec2.amazonaws.com.cn], ec2.amazonaws.com]
          - Sid: InstanceProfiles
            Effect: Allow
            Action:
              - "iam:AddRoleToInstanceProfile"
              - "iam:CreateInstanceProfile"
              - "iam:DeleteInstanceProfile"
              - "iam:RemoveRoleFromInstanceProfile"
              - "iam:TagInstanceProfile"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:instance-profile/ichor/*"
          - Sid: ChangeTheProfileOfOwnMachines
            Effect: Allow
            Action:
              - "ec2:AssociateIamInstanceProfile"
              - "ec2:DisassociateIamInstanceProfile"
              - "ec2:ReplaceIamInstanceProfileAssociation"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:instance/*"
            Condition:
              "Null":
                aws:ResourceTag/ichor/cluster: "false"
          - Sid: IdentityProviders
            Effect: Allow
            Action:
              - "iam:CreateOpenIDConnectProvider"
              - "iam:DeleteOpenIDConnectProvider"
              - "iam:GetOpenIDConnectProvider"
              - "iam:TagOpenIDConnectProvider"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:oidc-provider/ichor-oidc-*"
          - Sid: BucketsOfIssuers
            Effect: Allow
            Action:
              - "s3:CreateBucket"
              - "s3:DeleteBucket"
              - "s3:PutBucketPolicy"
              - "s3:PutBucketPublicAccessBlock"
            Resource: !Sub "arn:${AWS::Partition}:s3:::ichor-oidc-*"
          - Sid: DocumentsOfIssuers
            Effect: Allow
            Action:
              - "s3:DeleteObject"
              - "s3:PutObject"
            Resource: !Sub "arn:${AWS::Partition}:s3:::ichor-oidc-*/*"
          - Sid: AssignVolumesToACluster
            Effect: Allow
            Action: "ec2:CreateTags"
            Resource:
              - !Sub "arn:${AWS::Partition}:ec2:*::snapshot/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:volume/*"
            Condition:
              "ForAllValues:StringEquals":
                aws:TagKeys: "ichor/volumes-of"
              "Null":
                aws:RequestTag/ichor/volumes-of: "false"
                aws:ResourceTag/ichor/cluster: "true"
              "StringEqualsIfExists":
                aws:ResourceTag/ichor/volumes-of: "${aws:RequestTag/ichor/volumes-of}"
  DeletePolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      ManagedPolicyName: ichor-delete
      Users: !If [CreatesUser, [!Ref User], !Ref "AWS::NoValue"]
      Roles: !If [CreatesUser, !Ref "AWS::NoValue", [!Ref WorkerRole]]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: OfTheCloudControllerManager
            Effect: Allow
            Action:
              - "elasticloadbalancing:DeleteLoadBalancer"
              - "elasticloadbalancing:DeleteTargetGroup"
            Resource:
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:loadbalancer/*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:targetgroup/*"
            Condition:
              "Null":
                aws:ResourceTag/kubernetes.io/service-name: "false"
          - Sid: OfTheLoadBalancerController
            Effect: Allow
            Action:
              - "elasticloadbalancing:DeleteLoadBalancer"
              - "elasticloadbalancing:DeleteTargetGroup"
            Resource:
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:loadbalancer/*"
              - !Sub "arn:${AWS::Partition}:elasticloadbalancing:*:*:targetgroup/*"
            Condition:
              "Null":
                aws:ResourceTag/elbv2.k8s.aws/cluster: "false"
          - Sid: UnusedSecurityGroups
            Effect: Allow
            Action: "ec2:DeleteSecurityGroup"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:security-group/*"
          - Sid: VolumesOfTheCSIDriver
            Effect: Allow
            Action: "ec2:DeleteVolume"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:volume/*"
            Condition:
              "Null":
                aws:ResourceTag/CSIVolumeName: "false"
  MirrorPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      ManagedPolicyName: ichor-mirror
      Users: !If [CreatesUser, [!Ref User], !Ref "AWS::NoValue"]
      Roles: !If [CreatesUser, !Ref "AWS::NoValue", [!Ref WorkerRole]]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: CreateMirror
            Effect: Allow
            Action:
              - "s3:CreateBucket"
              - "s3:ListBucket"
            Resource: !Sub "arn:${AWS::Partition}:s3:::ichor-mirror-*"
          - Sid: UseMirror
            Effect: Allow
            Action:
              - "s3:DeleteObject"
              - "s3:GetObject"
              - "s3:PutObject"
            Resource: !Sub "arn:${AWS::Partition}:s3:::ichor-mirror-*/*"
  Boundary:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      ManagedPolicyName: ichor-boundary
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: Read
            Effect: Allow
            Action:
              - "acm:DescribeCertificate"
              - "acm:ListCertificates"
              - "ec2:DescribeAccountAttributes"
              - "ec2:DescribeAddresses"
              - "ec2:DescribeAvailabilityZones"
              - "ec2:DescribeInstanceTopology"
              - "ec2:DescribeInstanceTypes"
              - "ec2:DescribeInstances"
              - "ec2:DescribeInternetGateways"
              - "ec2:DescribeIpamPools"
              - "ec2:DescribeNetworkInterfaces"
              - "ec2:DescribeRouteTables"
              - "ec2:DescribeSecurityGroups"
              - "ec2:DescribeSnapshots"
              - "ec2:DescribeSubnets"
              - "ec2:DescribeTags"
              - "ec2:DescribeVolumeStatus"
              - "ec2:DescribeVolumes"
              - "ec2:DescribeVolumesModifications"
              - "ec2:DescribeVpcPeeringConnections"
              - "ec2:DescribeVpcs"
              - "ec2:GetSecurityGroupsForVpc"
              - "elasticloadbalancing:Describe*"
              - "shield:GetSubscriptionState"
              - "wafv2:GetWebACL"
              - "wafv2:GetWebACLForResource"
              - "wafv2:ListWebACLs"
            Resource: "*"
          - Sid: PullImages
            Effect: Allow
            Action:
              - "ecr:BatchCheckLayerAvailability"
              - "ecr:BatchGetImage"
              - "ecr:GetAuthorizationToken"
              - "ecr:GetDownloadUrlForLayer"
            Resource: "*"
          - Sid: VolumesAndGroupsThatAreNotIchors
            Effect: Allow
            Action:
              - "ec2:AttachVolume"
              - "ec2:CopyVolumes"
              - "ec2:CreateSecurityGroup"
              - "ec2:CreateSnapshot"
              - "ec2:CreateTags"
              - "ec2:CreateVolume"
              - "ec2:DeleteSecurityGroup"
              - "ec2:DeleteSnapshot"
              - "ec2:DeleteTags"
              - "ec2:DeleteVolume"
              - "ec2:DetachVolume"
              - "ec2:EnableFastSnapshotRestores"
              - "ec2:LockSnapshot"
              - "ec2:ModifyVolume"
            Resource:
              - !Sub "arn:${AWS::Partition}:ec2:*:*:security-group/*"
              - !Sub "arn:${AWS::Partition}:ec2:*::snapshot/*"
              - !Sub "arn:${AWS::Partition}:ec2:*:*:volume/*"
            Condition:
              "Null":
                aws:RequestTag/ichor/cluster: "true"
                aws:RequestTag/ichor/image: "true"
                aws:ResourceTag/ichor/cluster: "true"
                aws:ResourceTag/ichor/image: "true"
          - Sid: AttachToInstances
            Effect: Allow
            Action:
              - "ec2:AttachVolume"
              - "ec2:DetachVolume"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:instance/*"
          - Sid: CreateInVPC
            Effect: Allow
            Action: "ec2:CreateSecurityGroup"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:vpc/*"
          - Sid: RulesAlsoOfNodes
            Effect: Allow
            Action:
              - "ec2:AuthorizeSecurityGroupIngress"
              - "ec2:RevokeSecurityGroupIngress"
            Resource: !Sub "arn:${AWS::Partition}:ec2:*:*:security-group/*"
          - Sid: LoadBalancersThatAreNotIchors
            Effect: Allow
            Action:
              - "elasticloadbalancing:Add*"
              - "elasticloadbalancing:Apply*"
              - "elasticloadbalancing:Attach*"
              - "elasticloadbalancing:Configure*"
              - "elasticloadbalancing:Create*"
              - "elasticloadbalancing:Delete*"
              - "elasticloadbalancing:Deregister*"
              - "elasticloadbalancing:Detach*"
              - "elasticloadbalancing:GetLoadBalancerWebACL"
              - "elasticloadbalancing:Modify*"
              - "elasticloadbalancing:Register*"
              - "elasticloadbalancing:Remove*"
              - "elasticloadbalancing:Set*"
            Resource: "*"
            Condition:
              "Null":
                aws:RequestTag/ichor/cluster: "true"
                aws:ResourceTag/ichor/cluster: "true"
          - Sid: UseWebACLs
            Effect: Allow
            Action:
              - "wafv2:AssociateWebACL"
              - "wafv2:DisassociateWebACL"
            Resource: "*"
          - Sid: UseKeysThroughEC2
            Effect: Allow
            Action:
              - "kms:CreateGrant"
              - "kms:Decrypt"
              - "kms:DescribeKey"
              - "kms:GenerateDataKeyWithoutPlaintext"
              - "kms:ReEncryptFrom"
              - "kms:ReEncryptTo"
            Resource: "*"
            Condition:
              "StringLike":
                kms:ViaService: "ec2.*"
          - Sid: FirstLoadBalancer
            Effect: Allow
            Action: "iam:CreateServiceLinkedRole"
            Resource: !Sub "arn:${AWS::Partition}:iam::*:role/aws-service-role/elasticloadbalancing.amazonaws.com/*"
          - Sid: NeverVolumesOfOthers
            Effect: Deny
            Action:
              - "ec2:*Snapshot"
              - "ec2:*Volume"
              - "ec2:CopyVolumes"
              - "ec2:CreateTags"
              - "ec2:DeleteTags"
              - "ec2:EnableFastSnapshotRestores"
            Resource: "*"
            Condition:
              "Null":
                aws:ResourceTag/ichor/volumes-of: "false"
              "StringNotEquals":
                aws:ResourceTag/ichor/volumes-of: "${aws:PrincipalTag/ichor/cluster-name}"
          - Sid: NeverNodesOfOthers
            Effect: Deny
            Action:
              - "ec2:*Ingress"
              - "ec2:*Volume"
            Resource: "*"
            Condition:
              "Null":
                aws:ResourceTag/ichor/cluster: "false"
              "StringNotEquals":
                aws:ResourceTag/ichor/cluster: "${aws:PrincipalTag/ichor/cluster}"
          - Sid: NeverUserData
            Effect: Deny
            Action:
              - "ec2:DescribeInstanceAttribute"
              - "ec2:DescribeSpotInstanceRequests"
              - "ec2:GetLaunchTemplateData"
            Resource: "*"
          - Sid: NeverIchorsBuckets
            Effect: Deny
            Action: "s3:*"
            Resource:
              - !Sub "arn:${AWS::Partition}:s3:::ichor-mirror-*"
              - !Sub "arn:${AWS::Partition}:s3:::ichor-oidc-*"
          - !If
            - HasExtraActions
            - Sid: Extra
              Effect: Allow
              Action: !Ref ExtraBoundaryActions
              Resource: "*"
            - !Ref AWS::NoValue
