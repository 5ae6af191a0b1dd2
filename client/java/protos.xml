<?xml version="1.0" encoding="UTF-8"?>
<!-- Copies the protos for pom.xml, and gives the copies an internal Java package. So the library's
     message classes never clash with those that a program generates from the same protos. -->
<project default="copy">
  <macrodef name="proto">
    <attribute name="path"/>
    <attribute name="class"/>
    <element name="filters" implicit="true" optional="true"/>
    <sequential>
      <copy file="../../api/@{path}.proto" tofile="${copies}/@{path}.proto" encoding="UTF-8">
        <filterchain>
          <tokenfilter>
            <filetokenizer/>
            <replaceregex pattern="(?m)^option java_.*$" replace="" flags="g"/>
            <replaceregex pattern="(?m)^package .*;$" replace='\0
                option java_package = "rasputin.client.internal";
                option java_outer_classname = "@{class}";'/>
            <filters/>
          </tokenfilter>
        </filterchain>
      </copy>
    </sequential>
  </macrodef>

  <target name="copy">
    <proto path="google/rpc/status" class="StatusProto"/>
    <proto path="rasputin/v1/error" class="ErrorProto"/>
    <proto path="rasputin/type/v1/collection" class="CollectionProto"/>
    <proto path="rasputin/type/v1/range" class="RangeProto"/>
    <proto path="rasputin/type/v1/request" class="RequestProto"/>
    <proto path="rasputin/kv/v1/kv" class="KvProto"/>
    <proto path="rasputin/txn/v1/txn" class="TxnProto"/>
    <proto path="rasputin/change/v1/change" class="ChangeProto"/>
    <proto path="rasputin/lease/v1/lease" class="LeaseProto"/>
    <proto path="rasputin/lock/v1/lock" class="LockProto"/>
    <proto path="rasputin/log/v1/log" class="LogProto"/>
    <proto path="rasputin/object/v1/object" class="ObjectProto"/>
    <proto path="rasputin/timeseries/v1/timeseries" class="SeriesProto"/>
    <!-- The services behind the lookup of a range are for operators, and would double the jar. -->
    <proto path="rasputin/admin/v1/admin" class="AdminProto">
      <replaceregex pattern="(?s)\nservice DirectoryService .*?\n}" replace=""/>
      <replaceregex pattern="(?s)\nmessage ListRangesRequest .*" replace=""/>
      <replaceregex pattern="import .*/(comparison|duration|inspection|load)\.proto.;"
                    replace="" flags="g"/>
    </proto>
  </target>
</project>
